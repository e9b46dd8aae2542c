// Under Wine, Node.js cannot write to a pipe of Linux. So this process runs the program with pipes
// of Windows, and leaves the result in a file.
const { spawnSync } = require('node:child_process');
const { writeFileSync } = require('node:fs');

const program = process.argv[2];
const result = spawnSync(process.execPath, [program], { encoding: 'utf8', timeout: 240_000 });
writeFileSync(`${program}.json`, JSON.stringify(result));
