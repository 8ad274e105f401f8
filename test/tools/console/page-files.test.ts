import { readdirSync, readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { expect, it } from 'vitest'

const read = (name: string) => readFileSync(`web/console/dist/${name}`)

it('the files of the page have less than 300 kB compressed', () => {
  const names = readdirSync('web/console/dist')
  expect(names).toContain('console.js')
  expect(names.reduce((bytes, name) => bytes + gzipSync(read(name)).length, 0)).toBeLessThan(300_000)
})

it('the bundle carries the licences of the libraries in it', () => {
  expect(String(read('console.js'))).toMatch(/^\/\*! preact\n.*?MIT.*?\*\/\n\/\*! uplot\n.*?MIT.*?\*\//s)
})
