// The rules of CONTRIBUTING.md for the pages of the manual.
import { existsSync, readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { RELEASES } from '../release/released-build.js'
import { codeBlocks, pages } from './markdown.ts'

const read = (page) => readFileSync(page, 'utf8')
/** The text of a page without its code and the targets of its links. */
const proseOf = (page) => read(page).replace(/^```(?!mermaid)\w+\n[\s\S]*?^```$|`[^`\n]+`|\]\([^)]*\)/gm, '')
const chineseOf = (page) => page.replace('docs/', 'docs/zh-CN/')
const matches = (list, pattern, textOf = read) =>
  list.flatMap((page) => (textOf(page).match(pattern) ?? []).map((text) => `${page}: ${text}`))

const guides = pages().filter((page) => page.startsWith('docs/guide/'))
const operating = pages().filter(
  (page) => page.startsWith('docs/operating/') && !page.endsWith('upgrading.md'),
)

describe('the guides', () => {
  /** These lead to the guides of the modules. */
  const ofModules = guides.filter((page) => !/getting-started|install|adopting/.test(page))
  /** Their subjects have only one party. */
  const withoutDiagram = /application|pools|schema|standalone|testing/

  it.each(ofModules)('%s ends with what to set for production', (page) => {
    expect(
      read(page)
        .match(/^## .*/gm)
        .at(-1),
    ).toBe('## For production')
  })

  it.each(ofModules.filter((page) => !withoutDiagram.test(page)))('%s begins with a diagram', (page) => {
    expect(codeBlocks(page)[0].language).toBe('mermaid')
  })

  it('name no commit and no earlier release, and neither do the operating pages', () => {
    const release = new RegExp(`${RELEASES.join('|')}|(?<![\\d.])0\\.[12]\\.\\d(?!\\.?\\d)`, 'g')
    const all = [...guides, ...operating].flatMap((page) => [page, chineseOf(page)]).filter(existsSync)
    expect(matches(all, release)).toEqual([])
  })

  it('leave the frozen features to their reference page', () => {
    const frozen = /lastAgent|openDedupeLog|failback|failsafe|forking|byte map|mssql|--consensus/g
    expect(new Set(read('docs/reference/frozen-features.md').match(frozen)).size).toBe(8)
    expect(matches(guides, frozen)).toEqual([])
  })
})

it('the guides, the concepts and the main operating pages exist in Chinese', () => {
  const concepts = pages().filter((page) => page.startsWith('docs/concepts/'))
  const main = operating.filter((page) => !/monitoring|sizing/.test(page))
  expect([...guides, ...concepts, ...main].filter((page) => !existsSync(chineseOf(page)))).toEqual([])
})

it('the changelog has a section for this version', () => {
  expect(read('CHANGELOG.md')).toContain(`\n## ${JSON.parse(read('package.json')).version}\n`)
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
  '分布式 Session': /分布式会话/g,
  'fencing token': /隔离令牌/g,
}

it.each(Object.entries(TERMS))('the pages have no other word for "%s"', (_, others) => {
  expect(matches(pages(), others, proseOf)).toEqual([])
})
