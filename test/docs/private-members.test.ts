import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'

const read = (path) => readFileSync(path, 'utf8')
const rows = [...read('docs/internals/private-members.md').matchAll(/^\| `(\S+)` \| ([^|]+) \|/gm)]

it('the table of private members names versions that the lockfiles install', () => {
  const locked = ['package-lock.json', 'test/interop/package-lock.json']
    .flatMap((path) => Object.entries(JSON.parse(read(path)).packages))
    .map(([path, { name, version }]) => `${name ?? path.replace('node_modules/', '')}@${version}`)
  const listed = rows.flatMap(([, name, versions]) => versions.split(', ').map((each) => `${name}@${each}`))

  expect(listed.length).toBeGreaterThan(10)
  expect(listed.filter((each) => !locked.includes(each))).toEqual([])
})

it('the deep test installs each library of that table', () => {
  const source = read('test/packaging/newest-libraries.deep.test.ts')
  expect(rows.map(([, name]) => name).filter((name) => !source.includes(`'${name}'`))).toEqual([])
})
