// Takes the script `prepare` out of package.json while npm packs, and puts it back afterwards. Installs from a git URL
// need it, but in a package file, npm would ask users to approve a script that never runs.
import { readFileSync, writeFileSync } from 'node:fs'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
if (process.argv[2] === 'remove') delete manifest.scripts.prepare
else manifest.scripts.prepare = manifest.scripts.build
writeFileSync('package.json', `${JSON.stringify(manifest, null, 2)}\n`)
