import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parseAddress, SCENARIOS } from '../../sim/models/lab/index.ts'
import { conceptOf } from '../../web/lab/page/concepts.js'
import { anchorsOf, codeBlocks, linkedFiles, pages } from '../docs/markdown.ts'

// test/docs/commands.test.ts checks the flags of the commands in these pages.

const NAMES = SCENARIOS.map(({ name }) => name)
const read = (page) => readFileSync(page, 'utf8')
const labLinks = (text) =>
  [...text.matchAll(/\]\((http:\/\/127\.0\.0\.1:4100[^)]*)\)/g)].map(([, url]) => new URL(url))

test('every link to the lab names a scenario, and opens the language of its page', () => {
  const links = pages().flatMap((page) => labLinks(read(page)).map((url) => ({ page, url })))
  expect(links.length).toBeGreaterThan(NAMES.length)
  for (const { page, url } of links) {
    expect([...NAMES, 'gallery'], `${page}: ${url}`).toContain(parseAddress(url.hash.slice(1))?.scenario)
    expect(url.search, `${page}: ${url}`).toBe(page.includes('zh-CN') ? '?lang=zh-CN' : '')
  }
})

test.each(['en', 'zh-CN'])('every scenario links to a concept page in %s that links back', (language) => {
  for (const name of NAMES) {
    const { path, anchor } = conceptOf(name, language)
    const page = read(`docs/${path}.md`)
    expect([...anchorsOf(page)], name).toContain(anchor)
    expect(labLinks(page).map(({ hash }) => hash)).toContain(`#${name}`)
  }
})

describe.each(['docs/concepts', 'docs/zh-CN/concepts'])('%s', (folder) => {
  const index = `${folder}/README.md`
  const all = readdirSync(folder).map((name) => `${folder}/${name}`)

  test('has an index of all its pages', () => {
    expect(all.filter((page) => page !== index && !linkedFiles(index).includes(page))).toEqual([])
  })

  test('links to every scenario of the lab', () => {
    const linked = all.flatMap((page) => labLinks(read(page))).map(({ hash }) => hash.slice(1))
    expect(NAMES.filter((name) => !linked.includes(name))).toEqual([])
  })

  test('has a learning path through all its pages', () => {
    const path = `${folder}/learning-path.md`
    const topics = all.filter((page) => !/README|guarantees|learning-path/.test(page))
    expect(topics.filter((page) => !linkedFiles(path).includes(page))).toEqual([])
  })

  test('names only scripts, benchmarks and subcommands that exist', () => {
    const { scripts } = JSON.parse(read('package.json'))
    const commands = all
      .flatMap((page) => codeBlocks(page))
      .flatMap(({ language, code }) => (language === 'sh' ? code.split('\n') : []))
    const named = (pattern) => commands.flatMap((command) => pattern.exec(command)?.[1] ?? [])
    expect(Object.keys(scripts)).toEqual(expect.arrayContaining(named(/^npm run (\S+)/)))
    const files = [
      ...named(/^npm run bench -- (\S+)/).map((name) => `bench/${name}.js`),
      ...named(/^npx fenbu (\S+)/).map((name) => `src/tools/cli/verbs/${name}.ts`),
    ]
    expect(files.length).toBeGreaterThan(5)
    expect(files.filter((file) => !existsSync(file))).toEqual([])
  })
})
