// The parts of the site's build that need no generator.
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { globSync } from '../../scripts/glob.js'
import { checkOutput } from '../../web/site/src/check-output.ts'
import { escapeBrackets } from '../../web/site/src/markdown.ts'
import { sidebarOf } from '../../web/site/src/navigation.ts'
import { collectContent } from '../../web/site/src/pages.ts'
import { pageOf } from '../../web/site/src/paths.ts'
import { boostDocument, processTerm, tokenize } from '../../web/site/src/search.ts'

function directoryWith(files) {
  const root = mkdtempSync(join(tmpdir(), 'fenbu-site-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  return root
}

describe('the manual', () => {
  const content = collectContent('.')
  const linksOf = (entries) => entries.flatMap(({ link, items = [] }) => [link, ...linksOf(items)])

  it.each([
    ['en', 'docs/README.md'],
    ['zh-CN', 'docs/zh-CN/README.md'],
  ])('has every page that is written in %s in its sidebar', (language, index) => {
    const files = globSync(
      'docs/',
      (path) => path.endsWith('.md') && path.includes('zh-CN') === (language === 'zh-CN'),
    )
    const links = linksOf(sidebarOf(content, language))
    expect(files.filter((file) => !links.includes(`/${pageOf(file, language)}`))).toEqual([index])
  })

  it.each(['en', 'zh-CN'])('groups the guides in %s, and opens only the first group', (language) => {
    const [guides] = sidebarOf(content, language)
    expect(guides.collapsed).toBe(false)
    expect(guides.items.filter(({ items }) => !items)).toEqual([])

    const open = guides.items.filter(({ collapsed }) => !collapsed)
    expect(open.map(({ items }) => items[0].link)).toEqual([
      `/${pageOf('docs/guide/getting-started.md', language)}`,
    ])
  })

  it.each(['index.md', 'zh-CN/index.md'])(
    'begins %s with the three starting points, and has the commands for a clone below',
    (page) => {
      const [introduction, install] = content.pages.get(page).split(/^## /m)
      const listed = [...introduction.split('```')[0].matchAll(/^- .*\/([\w-]+)\.md\)$/gm)]
      expect(listed.map(([, name]) => name)).toEqual(['getting-started', 'adopting', 'learning-path'])
      expect(introduction).not.toContain('npm ci')
      expect(install).toContain('npm ci && npm start')
    },
  )

  it('has a section for each error code', () => {
    const codes = readFileSync('docs/reference/errors.md', 'utf8').match(/(?<=^\| `)[A-Z]\w+/gm)
    expect(codes).toContain('LOCK_FENCED_OFF')
    expect(content.pages.get('reference/errors.md').match(/(?<=^### ).*/gm)).toEqual(codes)
  })
})

describe('a page without a translation', () => {
  const pagesWith = (text) =>
    collectContent(
      directoryWith({
        'README.md': '',
        'CHANGELOG.md': '',
        '.ci/run': '```',
        'examples/shop/README.md': '',
        'docs/README.md': '',
        'docs/zh-CN/README.md': '[监控](../guide/a.md)',
        'docs/plot.svg': '',
        'docs/guide/a.md': text,
        'docs/guide/b.md': '',
        'docs/zh-CN/guide/b.md': '',
      }),
    ).pages

  it.each([
    ['b.md', '/guide/b.md', '/zh-CN/guide/b.md'],
    ['b.md#english', '/guide/b.md#english', '/guide/b.md#english'],
    ['../../CHANGELOG.md#040', '/changelog.md#040', '/zh-CN/changelog.md#040'],
    [
      '../../examples/shop/',
      '/repository/examples/shop/index.md',
      '/zh-CN/repository/examples/shop/index.md',
    ],
    ['../../.ci/run#L1', '/repository/dot-ci/run.md', '/zh-CN/repository/dot-ci/run.md'],
    ['../plot.svg', '/docs/plot.svg', '/docs/plot.svg'],
    ['http://127.0.0.1:4100/#raft', '../lab/index.html#raft', '../../lab/index.html#raft'],
    ['https://example.org/b.md', 'https://example.org/b.md', 'https://example.org/b.md'],
  ])('exists in both languages, with its link to %s', (target, english, chinese) => {
    const pages = pagesWith(`[\`x\`](${target})`)
    expect(pages.get('guide/a.md')).toBe(`[\`x\`](${english})`)
    expect(pages.get('zh-CN/guide/a.md')).toContain(`(${chinese})`)
  })

  it('adds the files and directories that it links to', () => {
    const pages = pagesWith('[x](../../.ci/run) [y](../../examples)')
    expect(pages.get('repository/dot-ci/run.md')).toContain('````text\n```\n````')
    expect(pages.get('repository/examples.md')).toContain('shop')
  })

  it('begins with its Chinese name and a notice', () => {
    expect(pagesWith('# Monitoring').get('zh-CN/guide/a.md')).toMatch(/^# 监控\n.*暂无中文版.*# Monitoring$/s)
  })

  it('keeps its code unchanged', () => {
    const code = '`a[0](b)<T>` and ``a`[0](b)``\n\n```ts\na[0](b)\n\nf<T>()\n```\n'
    expect(pagesWith(code).get('guide/a.md')).toBe(code)
  })

  it('is refused with all its dead links', () => {
    expect(() => pagesWith('[x](c.md) ![y](d.png)')).toThrow('docs/guide/a.md: c.md\ndocs/guide/a.md: d.png')
  })
})

it('escapes angle brackets that are not HTML', () => {
  expect(escapeBrackets('<T> \\<U> <address> <a id="x"></a><br>')).toBe(
    '\\<T> \\<U> \\<address> <a id="x"></a><br>',
  )
})

it.each([
  ['<a href="b.html#gone">', 'names no anchor'],
  ['<a href="/b.html">', 'does not exist'],
  ['<img alt="" src="https://example.org/badge.svg">', 'is on another host'],
])('refuses output with %s', (html, problem) => {
  expect(() => checkOutput(directoryWith({ 'a.html': html, 'b.html': '' }), '/base/')).toThrow(problem)
})

it.each([
  ['死信', '消息进入死信队列', ['死信']],
  ['分布式锁', '用Redis实现分布式锁时', ['分布', '布式', '式锁']],
  ['锁', '加锁失败', ['锁']],
  ['the retries', 'one retry', ['retry']],
  ['LOCK_FENCED_OFF', '抛出LOCK_FENCED_OFF。', ['lock_fenced_off']],
  ['signals', 'app.closeOnSignal()', ['signal']],
])('finds %s in "%s"', (query, text, terms) => {
  expect(tokenize(query).map(processTerm).filter(Boolean)).toEqual(terms)
  expect(tokenize(text, 'text').map(processTerm)).toEqual(expect.arrayContaining(terms))
})

describe('the weight of a section in the search', () => {
  const { pages } = collectContent('.')
  const openings = [...pages].map(([page, markdown]) => ({
    page,
    url: `/fenbu/${page.replace(/index\.md$/, '').replace(/\.md$/, '.html')}#top`,
    title: /^# (.*)/m.exec(markdown)?.[1] ?? '',
  }))

  it.each([
    ['outbox', 'guide/outbox.md'],
    ['outbox', 'zh-CN/guide/outbox.md'],
    ['transactions', 'guide/transaction/index.md'],
    ['sagas', 'guide/transaction/saga-tcc.md'],
    ['RPC', 'guide/rpc.md'],
    ['workflow', 'guide/workflow.md'],
    ['sharding', 'guide/dal.md'],
    ['分库', 'zh-CN/guide/dal.md'],
    ['锁', 'zh-CN/guide/lock.md'],
  ])('is highest for "%s" at the opening of %s', (query, expected) => {
    const weightOf = ({ url, title }, titles) => boostDocument(url, processTerm(query), { title, titles })
    const candidates = openings.filter(
      ({ page }) => page.startsWith('zh-CN/') === expected.startsWith('zh-CN/'),
    )
    const guide = candidates.find(({ page }) => page === expected)
    const others = [
      ...candidates.filter((opening) => opening !== guide).map((opening) => weightOf(opening, [])),
      ...candidates.map(({ url, title }) => weightOf({ url, title: query }, [title])),
    ]
    expect(weightOf(guide, [])).toBeGreaterThan(Math.max(...others))
  })
})

it('keeps the generator out of the root install and the package, and registries out of its lockfile', () => {
  const { files, workspaces } = JSON.parse(readFileSync('package.json', 'utf8'))
  expect([...files, ...workspaces].filter((path) => /^web\/?($|\*|site)/.test(path))).toEqual([])
  expect(readFileSync('package-lock.json', 'utf8')).not.toMatch(/node_modules\/(vitepress|mermaid|vue)"/)
  expect(readFileSync('web/site/package-lock.json', 'utf8')).not.toContain('"resolved"')
})

it.each([
  ['--help', 0, '--preview'],
  ['--base=fenbu', 1, 'begins with a slash'],
  ['--port=70000', 1, 'from 0 to 65535'],
])('answers %s without a build', (flag, status, text) => {
  const result = spawnSync(process.execPath, ['web/site/main.js', flag], { encoding: 'utf8' })
  expect(result.status).toBe(status)
  expect(result.stdout + result.stderr).toContain(text)
})
