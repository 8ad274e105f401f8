// Builds the site in a new clone, below a base path, and uses its preview in Chromium.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { globSync } from '../../scripts/glob.js'
import { pageOf } from '../../web/site/src/paths.ts'
import { anchorsOf, codeBlocks } from '../docs/markdown.ts'
import { condaPrefix } from '../interop/conda-packages.js'
import { cloneWorkingTree } from '../packaging/empty-project.ts'
import { launchChromium, newPage } from './chromium.ts'

const BUILD_TIMEOUT_MS = 900_000
const LITERAL = '<T> and Promise<void> with {{ 1 + 1 }} and { a: 1 }'
const SOURCES = [
  'README.md',
  'README.zh-CN.md',
  'CHANGELOG.md',
  'ARCHITECTURE.md',
  'CONTRIBUTING.md',
  ...globSync('docs/', (path) => path.endsWith('.md')),
]

const htmlOf = (source) => pageOf(source, source.includes('zh-CN') ? 'zh-CN' : 'en').replace(/md$/, 'html')

it('has a workflow that passes actionlint, starts only by hand, and builds without write access', () => {
  const path = '.github/workflows/site.yml'
  const result = spawnSync(join(condaPrefix('actionlint'), 'bin', 'actionlint'), [path], { encoding: 'utf8' })
  expect(result).toMatchObject({ status: 0, stdout: '' })

  const { on, jobs } = parse(readFileSync(path, 'utf8'))
  expect(on).toBe('workflow_dispatch')
  expect(jobs.build.permissions).toEqual({ contents: 'read', pages: 'read' })
})

describe('the site', () => {
  let home: string
  let clone: string
  let site: string
  let preview: ReturnType<typeof spawn>
  let browser: Awaited<ReturnType<typeof launchChromium>>

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'fenbu-site-'))
    clone = join(home, 'fenbu')
    cloneWorkingTree(clone)
    writeFileSync(join(clone, 'docs/literal.md'), `# Literal\n\n${LITERAL}\n\n\`${LITERAL}\`\n`)
    execFileSync('npm', ['ci', '--prefer-offline'], { cwd: clone })

    preview = spawn('npm', ['run', 'site', '--', '--base', '/fenbu', '--preview', '--port', '0'], {
      cwd: clone,
      env: { ...process.env, GITHUB_SERVER_URL: 'https://git.invalid', GITHUB_REPOSITORY: 'owner/fenbu' },
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const lines = []
    for await (const line of createInterface(preview.stdout)) {
      lines.push(line)
      site = /^Preview: (.*)/.exec(line)?.[1] ?? ''
      if (site) break
    }
    expect(site, lines.join('\n')).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/fenbu\/$/)
    browser = await launchChromium()
  }, BUILD_TIMEOUT_MS)

  afterAll(async () => {
    await browser?.close()
    if (preview?.exitCode === null) process.kill(-preview.pid)
    rmSync(home, { recursive: true, force: true })
  })

  /** Opens a page, and checks that it has no errors and requests nothing outside the site. */
  async function visit(path, use, options = {}) {
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, ...options })
    const problems = []
    context.on('request', (request) => request.url().startsWith(site) || problems.push(request.url()))
    context.on('console', (message) => message.type() === 'error' && problems.push(message.text()))
    context.on('weberror', (error) => problems.push(error.error().message))
    try {
      const page = await newPage(context)
      await page.goto(site + path)
      // The theme sets this title when the page has become interactive.
      await page.locator('.VPSwitchAppearance[title]:not([title=""])').first().waitFor({ state: 'attached' })
      await use(page)
    } finally {
      await context.close()
    }
    expect(problems).toEqual([])
  }

  it('has no dead link, no resource on another host, and the anchors of GitHub', () =>
    visit('', async (page) => {
      const output = join(clone, '.fenbu/site/')
      const urls = globSync(output, () => true).map((path) => site + path.slice(output.length))
      const { ids, targets } = await page.evaluate(async (urls) => {
        const ids = {}
        const targets = new Set()
        for (const url of urls.filter((url) => url.endsWith('.html'))) {
          const html = new DOMParser().parseFromString(await (await fetch(url)).text(), 'text/html')
          ids[url] = [...html.querySelectorAll('[id]')].map(({ id }) => id)
          for (const name of ['href', 'src', 'srcset'])
            for (const node of html.querySelectorAll(`[${name}]:not(a[href^="http"])`))
              targets.add(new URL(node.getAttribute(name), url).href)
        }
        return { ids, targets: [...targets] }
      }, urls)

      const dead = targets.filter((target) => {
        const [url, anchor] = decodeURI(target).split('#')
        const file = url.split('?')[0].replace(/\/$/, '/index.html')
        if (!urls.includes(file)) return true
        return anchor && file !== `${site}lab/index.html` && !ids[file].includes(anchor)
      })
      expect(targets.length).toBeGreaterThan(1000)
      expect(dead).toEqual([])

      for (const source of SOURCES) {
        const anchors = [...anchorsOf(readFileSync(source, 'utf8'))]
        expect(
          anchors.filter((anchor) => !ids[site + htmlOf(source)].includes(anchor)),
          source,
        ).toEqual([])
      }
    }))

  it.each([
    ['', 'outbox', /^guide\/transaction\/outbox/],
    ['', 'saga', /^guide\/transaction\/saga-tcc/],
    ['', 'transactions', /^guide\/transaction\/#/],
    ['', 'RPC', /^guide\/rpc/],
    ['', 'workflow', /^guide\/workflow/],
    ['zh-CN/', 'outbox', /^zh-CN\/guide\/transaction\/outbox/],
    ['zh-CN/', '发件箱', /^zh-CN\/guide\/transaction\/outbox/],
    ['zh-CN/', '本地消息表', /^zh-CN\/guide\/transaction\/outbox/],
    ['zh-CN/', '消息队列', /^zh-CN\/guide\/mq\.html/],
    ['zh-CN/', '工作流', /^zh-CN\/guide\/workflow/],
    ['', 'outbox kafka', /^guide\/transaction\/kafka/],
    ['', 'dead letters', /^guide\//],
    ['', 'idempotent', /^guide\//],
    ['', 'lock', /^guide\/lock/],
    ['', 'LOCK_FENCED_OFF', /^reference\/errors.html#lock_fenced_off$/],
    ['', 'MemoryFence', /lock\.html/],
    ['zh-CN/', '分布式锁', /^zh-CN\/guide\/lock/],
    ['zh-CN/', '死信', /^zh-CN\/guide\//],
    ['zh-CN/', '容量规划', /^zh-CN\/operating\/sizing/],
    ['zh-CN/', '幂等', /^zh-CN\/guide\//],
    ['zh-CN/', 'RPC_DEADLINE_EXCEEDED', /^zh-CN\/reference\/errors.html#rpc_deadline_exceeded$/],
  ])('on /%s, a search for %s leads to %s', (path, query, expected) =>
    visit(path, async (page) => {
      await page.locator('#local-search button').click()
      await page.locator('#localsearch-input').fill(query)
      await page.locator('.result .excerpt').first().waitFor()
      await page.keyboard.press('Enter')
      await page.waitForURL(/#/)
      expect(page.url().slice(site.length)).toMatch(expected)
    }),
  )

  it.each([
    ['guide/lock.html', '分布式锁'],
    ['reference/cli.html', '本页暂无中文版'],
  ])('switches %s to Chinese', (path, text) =>
    visit(path, async (page) => {
      await page.getByRole('button', { name: 'Change language' }).hover()
      await page.getByRole('link', { name: '简体中文' }).click()
      await page.locator('main').getByText(text).first().waitFor()
      expect(page.url()).toBe(`${site}zh-CN/${path}`)
    }),
  )

  it('adds the slash to the URL of a directory, and has a page for a missing one', async () => {
    for (const directory of [site, `${site}lab/`, `${site}zh-CN/concepts/`])
      expect(await fetch(directory.slice(0, -1))).toMatchObject({ status: 200, url: directory })
    const missing = await fetch(`${site}guide/nothing.html`)
    expect(missing.status).toBe(404)
    expect(await missing.text()).toContain('<title>404')
  })

  it('links to the repository that GitHub Actions names', () =>
    visit('', async (page) => {
      const link = page.locator('header').getByRole('link', { name: 'GitHub' })
      expect(await link.getAttribute('href')).toBe('https://git.invalid/owner/fenbu')
    }))

  it('shows angle brackets and braces as text', () =>
    visit('literal.html', async (page) => {
      expect(await page.locator('main p').allTextContents()).toEqual([LITERAL, LITERAL])
    }))

  it.each([
    ['light', 1440],
    ['dark', 390],
  ])('shows every diagram in %s mode within %i pixels', (colorScheme, width) =>
    visit(
      '',
      async (page) => {
        const diagrams = SOURCES.flatMap((page) => codeBlocks(page)).filter(
          ({ language }) => language === 'mermaid',
        )
        expect(diagrams).not.toEqual([])
        for (const source of new Set(diagrams.map(({ page }) => page))) {
          await page.goto(site + htmlOf(source))
          const shown = await page
            .locator('.diagram img:visible')
            .evaluateAll((images) =>
              images.map((image) => image.naturalWidth > 0 && image.closest('div').className),
            )
          expect(shown, source).toEqual(
            diagrams.filter(({ page }) => page === source).map(() => `diagram for-${colorScheme}`),
          )
          expect(await page.evaluate('document.documentElement.scrollWidth'), source).toBe(width)
        }
      },
      { colorScheme, viewport: { width, height: 900 } },
    ),
  )

  // test/docs/width.test.ts limits the programs of all other pages to the same width.
  it.each(['', 'zh-CN/', 'guide/nestjs.html', 'zh-CN/guide/transaction/saga-tcc.html'])(
    'shows the programs of /%s on a desktop without scrolling or wrapping',
    (path) =>
      visit(path, async (page) => {
        await page.addStyleTag({
          content: 'div:not(.language-sh) > pre code { white-space: pre !important }',
        })
        for (const width of [1280, 1360, 1600]) {
          await page.setViewportSize({ width, height: 900 })
          const overflows = await page
            .locator('main pre')
            .evaluateAll((blocks) => blocks.map((pre) => pre.scrollWidth - pre.clientWidth))
          expect(Math.max(...overflows), `at ${width} pixels`).toBe(0)
        }
      }),
  )

  it.each(['header', 'main'])('plays a scene of the lab from a link in the %s element', (element) =>
    visit('zh-CN/concepts/', async (page) => {
      await page.locator(`${element} a[href$="#gallery"]`).first().click()
      await page.getByRole('link', { name: '暂停的持锁者' }).click()
      await page.locator('#speed').selectOption('150')
      await page.locator('.caption').getByText('存储拒绝了这次写入').waitFor()
    }),
  )

  it.each(['', 'zh-CN/'])('leads from /%sconcepts to the lab and back', (prefix) =>
    visit(`${prefix}concepts/ids.html`, async (page) => {
      await page.locator('main a[href$="#snowflake-clock"]').click()
      await page.locator('#concept a').click()
      await page.waitForURL(({ href }) => href.startsWith(`${site}${prefix}concepts/ids.html#`))
    }),
  )

  // These come last, because they remove the built site.
  it.each([
    ['a dead link', '[x](gone.md)', 'README.md: gone.md'],
    ['a dead anchor', '[x](#gone)', '#gone names no anchor'],
    ['an invalid diagram', '```mermaid\nflowchart LR\n  A[\n```', 'A diagram of index.md is invalid'],
  ])('is not built with %s', (_, markdown, message) => {
    // A manual without pages builds much faster.
    for (const source of SOURCES) rmSync(join(clone, source), { force: true })
    for (const source of [
      'CHANGELOG.md',
      'docs/README.md',
      'docs/zh-CN/README.md',
      'docs/reference/api/README.md',
    ])
      writeFileSync(join(clone, source), '')
    writeFileSync(join(clone, 'README.md'), markdown)

    const result = spawnSync(process.execPath, ['web/site/main.js'], { cwd: clone, encoding: 'utf8' })
    expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining(message) })
  })
})
