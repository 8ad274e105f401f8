// links.test.ts checks that the files and anchors which the READMEs name exist, including their images.
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { codeBlocks, linkedFiles } from './markdown.ts'

const READMES = [
  { page: 'README.md', suffix: '', adoptFirst: 'adopt first', experimental: 'experimental' },
  { page: 'README.zh-CN.md', suffix: '.zh-CN', adoptFirst: '优先采用', experimental: '实验性' },
]

/** The pages that the row of a status in the maturity table links to. */
function pagesWithStatus(readme: string, status: string): string[] {
  const lines = readFileSync(readme, 'utf8').split('\n')
  const row = lines.find((line) => line.startsWith(`| **${status}** |`)) ?? ''
  return [...row.matchAll(/\]\(([^)#]+)/g)].map(([, page]) => page)
}

const guideName = (page: string) => page.replace(/^.*\/|\.md$/g, '')

describe.each(READMES)('$page', ({ page, suffix, adoptFirst, experimental }) => {
  it('shows the diagram before the comparison with Java, and the lab, both in its language', () => {
    const [beforeJava] = readFileSync(page, 'utf8').split(/Java\b|Dubbo/)
    expect(beforeJava).toContain(`(docs/images/overview${suffix}.svg)`)
    expect(linkedFiles(page)).toContain(`docs/images/lab${suffix}.png`)
  })

  it('installs fenbu in one way, from the tarball of this version', () => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
    const installs = codeBlocks(page).flatMap(({ code }) => code.match(/^npm i \S*fenbu\S*/gm) ?? [])
    expect(installs).toEqual([`npm i /path/to/fenbu/fenbu-${version}.tgz`])
  })

  it('names the parts to adopt first', () => {
    expect(pagesWithStatus(page, adoptFirst).map(guideName)).toEqual([
      'outbox',
      'mq',
      'lock',
      'id',
      'testing',
    ])
  })

  it('lists the experimental features, and their guides mark them too', () => {
    const guides = pagesWithStatus(page, experimental)
    expect(guides.map(guideName)).toEqual(['workflow', 'dal', 'dal-orm', ...Array(3).fill('frozen-features')])
    expect(guides.filter((guide) => !/experimental|实验性/.test(readFileSync(guide, 'utf8')))).toEqual([])
  })
})
