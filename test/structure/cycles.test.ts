// No circular imports between files or folders, not even of types: nobody can understand one part of a cycle alone.
import { globSync } from 'node:fs'
import { posix } from 'node:path'
import test from 'ava'
import { importedFiles, root, shipped } from './sources.ts'

type Import = readonly [from: string, to: string]

function cycles(imports: readonly Import[]): string[] {
  const targets = Map.groupBy(
    imports.filter(([from, to]) => from !== to),
    ([from]) => from
  )
  const found = new Set<string>()
  const visited = new Set<string>()
  const visit = (name: string, path: readonly string[]) => {
    if (path.includes(name)) found.add([...path.slice(path.indexOf(name)), name].join(' → '))
    if (visited.has(name)) return
    visited.add(name)
    for (const [, target] of targets.get(name) ?? []) visit(target, [...path, name])
  }
  for (const name of targets.keys()) visit(name, [])
  return [...found]
}

const folders = ([from, to]: Import): Import => [posix.dirname(from), posix.dirname(to)]

/** The folders in which the two paths part. Each stands for everything below it. */
function trees(edge: Import): Import {
  const [from, to] = folders(edge).map((folder) => folder.split('/')) as [string[], string[]]
  let depth = 0
  while (depth < from.length && from[depth] === to[depth]) depth++
  return [from.slice(0, depth + 1).join('/'), to.slice(0, depth + 1).join('/')]
}

const files = [...shipped, ...globSync('plugin/ui/web/**/*.js', { cwd: root })]
const imports = files.flatMap((file) => importedFiles(file).map((target): Import => [file, target]))

test('no files import each other in a cycle', (t) => {
  t.true(imports.length > 1000)
  t.deepEqual(cycles(imports), [])
})

test('no folders import each other in a cycle, at any depth', (t) => {
  t.deepEqual(cycles(imports.map(folders)), [])
  t.deepEqual(cycles(imports.map(trees)), [])
})

test('a cycle through subfolders is found', (t) => {
  const planted: Import[] = [
    ['a/b/x/1.ts', 'a/c/2.ts'],
    ['a/c/3.ts', 'a/b/y/4.ts']
  ]
  t.deepEqual(cycles(planted), [])
  t.deepEqual(cycles(planted.map(trees)), ['a/b → a/c → a/b'])
})
