// Runs inside a node, and tells it the memory limit that a container would.
const bytes = Number(new URL(import.meta.url).searchParams.get('bytes'));
process.constrainedMemory = () => bytes;
