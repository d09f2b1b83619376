// Finds the places where a checkout disagrees with itself about its version.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * @param {string} root
 * @param {{ tag?: string, date?: string }} [tagged] the name of the tag, and the day of its commit in UTC
 * @returns {string[]}
 */
export function disagreementsIn(root, { tag, date } = {}) {
  const read = (path) => readFileSync(join(root, path), 'utf8').replaceAll('\r', '')
  const { version } = JSON.parse(read('package.json'))
  const lock = JSON.parse(read('package-lock.json'))
  const ofChart = (key) => new RegExp(`^${key}: "?([^"\\s]+)`, 'm').exec(read('examples/helm/Chart.yaml'))?.[1]
  const [, ...sections] = read('docs/CHANGELOG.md').split(/^## /m)
  // Between releases, the files can be built, but not tagged.
  const [newest = ''] = sections.slice(Number(tag === undefined && sections[0]?.startsWith('Unreleased')))
  const [, logged, loggedDate, notes = ''] = /^(\S+)(?: \((\d{4}-\d\d-\d\d)\))?[^\n]*(.*)/s.exec(newest) ?? []
  const versions = {
    'package-lock.json': lock.version,
    'the root package in package-lock.json': lock.packages[''].version,
    "the chart's version": ofChart('version'),
    "the chart's appVersion": ofChart('appVersion'),
    "the changelog's first section": logged
  }
  return [
    ...Object.entries(versions).map(
      ([place, found]) => found !== version && `package.json has ${version}, but ${place} has ${found ?? 'none'}`
    ),
    notes.trim() === '' && "the changelog's first section is empty",
    tag !== undefined && tag !== `v${version}` && `the tag is ${tag}, but must be v${version}`,
    tag !== undefined && loggedDate !== date && `the changelog needs the date of the commit: "## ${version} (${date})"`
  ].filter(Boolean)
}
