const DESKTOP_FILES: ReadonlySet<string> = new Set([
  '.DS_Store',
  '._.DS_Store',
  'Thumbs.db',
  'desktop.ini',
  '.directory',
]);

/** Whether a file is one that Finder, Explorer or Dolphin leaves in a folder that it has shown. */
export const isDesktopFile = (name: string): boolean => DESKTOP_FILES.has(name);
