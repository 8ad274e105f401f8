// Checks that span the whole manual: its translation, its version and its terms.
import { existsSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { codeBlocks, pages } from './markdown.ts'

const read = (page) => readFileSync(page, 'utf8')
/** The text of a page without its code and the targets of its links. */
const proseOf = (page) => read(page).replace(/^```(?!mermaid)\w+\n[\s\S]*?^```$|`[^`\n]+`|\]\([^)]*\)/gm, '')
const chineseOf = (page) => page.replace('docs/', 'docs/zh-CN/')

const guides = pages().filter((page) => page.startsWith('docs/guide/'))
const operating = pages().filter(
  (page) => page.startsWith('docs/operating/') && !page.endsWith('upgrading.md'),
)

it.each(['README.md', 'README.zh-CN.md'])(
  '%s has its commands and the whole program of the outbox before its first section',
  (page) => {
    const [introduction] = read(page).split('\n## ')
    expect(introduction).toMatch(/npm start.*npm test.*```typescript\n.*app\.outbox.*\n```/s)
  },
)

it('the guides, the concepts and the main operating pages exist in Chinese', () => {
  const concepts = pages().filter((page) => page.startsWith('docs/concepts/'))
  const main = operating.filter((page) => !/monitoring|sizing/.test(page))
  expect([...guides, ...concepts, ...main].filter((page) => !existsSync(chineseOf(page)))).toEqual([])
})

it('the pages separate thousands with a comma', () => {
  expect(pages().filter((page) => /\b\d{1,3} \d{3}\b/.test(proseOf(page)))).toEqual([])
})

it('the programs of the guides leave the signals of an application to closeOnSignal', () => {
  const programs = guides
    .flatMap((page) => codeBlocks(page))
    .filter(({ code }) => code.includes("from 'fenbu'"))
  const byHand = programs.filter(({ code }) => /process\.(on|once)\(/.test(code))
  expect(byHand.map(({ page, line }) => `${page}:${line}`)).toEqual([])
})

it('only the guide to pools has a program that declares a reserve', () => {
  const declaring = guides
    .flatMap((page) => codeBlocks(page))
    .filter(({ code }) => code.includes('declarePoolReserve'))
  expect(declaring.map(({ page }) => page).filter((page) => !page.endsWith('/sql-pools.md'))).toEqual([])
  expect(declaring).not.toEqual([])
})

it('the changelog has a section for this version', () => {
  expect(read('CHANGELOG.md')).toContain(`\n## ${JSON.parse(read('package.json')).version}\n`)
})

it('each version in the changelog begins with what a user must do', () => {
  const [, ...versions] = read('CHANGELOG.md').split('\n## ')
  for (const version of versions) expect(version).toMatch(/^[\d.]+\n\n### What you must do\n\n[^#\s]/)
})

it('no page spells the version of the tarball', () => {
  expect(pages().filter((page) => /fenbu-\d[\d.]*\.tgz/.test(read(page)))).toEqual([])
})

/** Each term, and the words that must not stand for it. */
const TERMS = {
  failover: /\bfail-over/gi,
  handover: /\bhand-over/gi,
  takeover: /\btake-over/gi,
  'HTTP session': /\bweb session/gi,
  Broker: /消息代理/g,
  交换器: /交换机/g,
  故障转移: /故障切换/g,
  事务日志: /决议日志|决策日志/g,
  存疑事务: /未决事务/g,
  延时消息: /延迟消息/g,
  优雅下线: /优雅停机/g,
  消费者: /消费方(?!式|法)|消费端/g,
  发布者: /发布方(?!式|法)/g,
  两阶段提交: /二阶段提交/g,
  '分布式 Session': /分布式会话/g,
  'fencing token': /隔离令牌/g,
}

it.each(Object.entries(TERMS))('the pages have no other word for "%s"', (_, others) => {
  const found = pages().flatMap((page) =>
    (proseOf(page).match(others) ?? []).map((text) => `${page}: ${text}`),
  )
  expect(found).toEqual([])
})
