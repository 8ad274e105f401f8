import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseAddress, SCENARIOS } from '../../sim/models/lab/index.ts'
import { codeBlocks, linkedFiles, pages } from '../docs/markdown.ts'

// test/docs/code-blocks.long.test.ts checks the flags of the commands in these pages.

const NAMES = SCENARIOS.map(({ name }) => name)
const read = (page) => readFileSync(page, 'utf8')
const labLinks = (text) =>
  [...text.matchAll(/\]\((http:\/\/127\.0\.0\.1:4100[^)]*)\)/g)].map(([, url]) => new URL(url))

/** The text of each section of a page, by the anchor of its heading. */
function sectionsOf(page) {
  const slug = (heading) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_\- ]/gu, '')
      .replaceAll(' ', '-')
  return new Map(
    read(page)
      .split(/^#{2,} /m)
      .map((text) => [slug(text.split('\n')[0]), text]),
  )
}

/** The links of a page to other pages, with their anchors. */
function linksOf(page) {
  return [...read(page).matchAll(/\]\(([^):#]+\.md)(?:#([^)]+))?\)/g)].map(([, file, anchor]) => ({
    file: join(dirname(page), file),
    anchor,
  }))
}

test('every link to the lab names a scenario, and opens the language of its page', () => {
  const links = pages().flatMap((page) => labLinks(read(page)).map((url) => ({ page, url })))
  expect(links.length).toBeGreaterThan(NAMES.length)
  for (const { page, url } of links) {
    expect([...NAMES, 'gallery'], `${page}: ${url}`).toContain(parseAddress(url.hash.slice(1))?.scenario)
    expect(url.search, `${page}: ${url}`).toBe(page.includes('zh-CN') ? '?lang=zh-CN' : '')
  }
})

test('the pages and the lab have one Chinese term for two-phase commit, that of the glossary', () => {
  expect(read('docs/reference/glossary.md')).toContain('两阶段提交')
  const files = [...pages(), 'web/lab/page/scenarios-zh.js']
  expect(files.filter((file) => read(file).includes('二阶段提交'))).toEqual([])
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

  test('links only to headings that exist', () => {
    const links = all.flatMap(linksOf).filter(({ anchor }) => anchor !== undefined)
    expect(links.filter(({ file, anchor }) => !sectionsOf(file).has(anchor))).toEqual([])
  })

  test('shows the answer to each question of the index with a command or in the lab', () => {
    const answers = linksOf(index).filter(({ anchor }) => anchor !== undefined)
    expect(answers.length).toBeGreaterThan(20)
    const isShown = (text) => text.includes('```sh') || labLinks(text).length > 0
    expect(answers.filter(({ file, anchor }) => !isShown(sectionsOf(file).get(anchor)))).toEqual([])
  })

  test('has a learning path through all its pages, with a page and a command in each step', () => {
    const path = `${folder}/learning-path.md`
    const topics = all.filter((page) => !/README|guarantees|learning-path/.test(page))
    expect(topics.filter((page) => !linkedFiles(path).includes(page))).toEqual([])

    const steps = [...sectionsOf(path)].filter(([anchor]) => /^\d/.test(anchor))
    expect(steps.length).toBeGreaterThan(10)
    expect(steps.filter(([, text]) => !text.includes('```sh') || !text.includes('.md'))).toEqual([])
  })

  test('names only scripts, benchmarks and subcommands that exist', () => {
    const { scripts } = JSON.parse(read('package.json'))
    const commands = all
      .flatMap(codeBlocks)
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
