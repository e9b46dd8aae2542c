import { NodeFiles } from './node-files.ts';
import { NodeTimers } from './node-timers.ts';
import type { FileSystem } from './ports.ts';
import { windowsFiles } from './windows-files.ts';

export const systemFiles = (): FileSystem =>
  process.platform === 'win32'
    ? windowsFiles(new NodeFiles(), new NodeTimers({ keepProcess: true }))
    : new NodeFiles();
