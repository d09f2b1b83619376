// The program and first arguments that start npm from one of its scripts. On Windows, `npm` is a batch file, which only a
// shell can start.
export const NPM = process.platform === 'win32' ? [process.execPath, process.env.npm_execpath] : ['npm']
