import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { launchChromium } from '../pages/chromium.ts'
import { visitLab } from './visit.ts'

const lab = (...flags) =>
  spawnSync(process.execPath, ['dist/cli/main.js', 'lab', ...flags], { encoding: 'utf8' })

function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-lab-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

/** A web server that knows nothing about the lab. */
function serveFiles(root) {
  const types = {
    '.html': 'text/html',
    '.js': 'text/javascript',
    '.css': 'text/css',
    '.svg': 'image/svg+xml',
  }
  return createServer((request, response) => {
    const path = decodeURI(request.url.split('?')[0]).replace(/\/$/, '/index.html')
    readFile(join(root, path)).then(
      (content) => response.writeHead(200, { 'content-type': types[extname(path)] }).end(content),
      () => response.writeHead(404).end(),
    )
  }).listen(0, '127.0.0.1')
}

test('the files of --out play a scenario on another web server, below a path', async () => {
  const site = temporaryDirectory()
  const out = join(site, '课程', 'the lab')
  expect(lab('--out', out)).toMatchObject({ status: 0, stdout: expect.stringContaining(out) })
  expect(lab('--out', out).status, 'replaces its own copy').toBe(0)

  const server = serveFiles(site)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const browser = await launchChromium()
  onTestFinished(() => browser.close())

  const url = encodeURI(`http://127.0.0.1:${server.address().port}/课程/the lab/`)
  await visitLab(browser, `${url}?lang=zh-CN#gallery`, async (page) => {
    await page.getByRole('link', { name: '暂停的持锁者' }).click()
    await page.locator('#speed').selectOption('150')
    await page.locator('.caption').getByText('存储拒绝了这次写入').waitFor()

    // Choosing a language removes the query, and must keep the path.
    await page.getByRole('button', { name: 'English' }).click()
    expect(page.url().split('#')[0]).toBe(url)
    expect(await page.locator('#concept').textContent()).toBe('In the manual: docs/concepts/locks.md')
  })
})

test('--out does not replace the index of another site', () => {
  const site = temporaryDirectory()
  writeFileSync(join(site, 'index.html'), 'mine')
  expect(lab('--out', site).stderr).toContain('CLI_ARGUMENT_INVALID')
  expect(readdirSync(site)).toEqual(['index.html'])
  expect(readFileSync(join(site, 'index.html'), 'utf8')).toBe('mine')
})

test('--out reports a directory that it cannot write', () => {
  const file = join(temporaryDirectory(), 'file')
  writeFileSync(file, '')
  expect(lab('--out', file)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('CLI_OUTPUT_FAILED'),
  })
})
