// The time from opening the console's list of queues in Chromium until its first rows are painted. Each round has a new console
// process and an empty browser cache, so it includes the first poll and the download of the page.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { table } from './harness/page.js'
import { freePort } from './harness/ports.js'
import { publish } from './harness/published.js'
import { median } from './harness/statistics.js'
import { RawClient } from './mq/raw-client.js'

export const title = 'Console'

/** The short list shows the time that the browser and the page take by themselves. */
const QUEUES = [50, 10_000]
const ROUNDS = { full: 11, quick: 2 }
const DECLARERS = 50

export async function run({ log, quick }) {
  const cli = join(publish(), 'cli/main.js')
  const data = await mkdtemp(join(tmpdir(), 'fenbu-bench-'))
  const browser = await chromium.launch({
    executablePath: process.env.FENBU_CHROMIUM ?? '/usr/bin/chromium-headless-shell',
  })
  const cases = []
  try {
    for (const queues of QUEUES) {
      const port = await freePort()
      const flags = ['--port', `${port}`, '--data', join(data, `${queues}`), '--log-level', 'warn']
      cases.push({ queues, port, took: [], server: await start(cli, 'server', ...flags) })
      await declareQueues(port, queues)
    }
    for (let round = 1; round <= (quick ? ROUNDS.quick : ROUNDS.full); round++)
      for (const { queues, port, took } of cases) {
        const served = await start(cli, 'console', '--port', '0', '--url', `fenbu://127.0.0.1:${port}`)
        took.push(await firstRowsMs(browser, /http:\S+/.exec(served.line)[0], queues).finally(served.stop))
        log(`round ${round}, ${queues} queues: ${took.at(-1)} ms`)
      }
    return {
      bench: 'console',
      cases: cases.map(({ queues, took }) => ({
        queues,
        medianMs: median(took),
        slowestMs: Math.max(...took),
      })),
    }
  } finally {
    await browser.close()
    for (const { server } of cases) await server.stop()
    await rm(data, { recursive: true })
  }
}

export function report({ cases }) {
  const rows = cases.map(({ queues, medianMs, slowestMs }) => [
    queues.toLocaleString('en'),
    medianMs,
    slowestMs,
  ])
  return `${table(['queues', 'ms until the first rows, median', 'slowest'], rows)}

From the start of the navigation in Chromium to the frame after the rows, on a fenbu server with durable queues. Each round has a new
console process and an empty browser cache. The browser shares the two cores, and its start takes most of the time of the short list.`
}

async function start(...args) {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  const [line] = await Promise.race([once(child.stdout, 'data'), closed])
  if (child.exitCode !== null) throw new Error(`fenbu ${args[1]} did not start`)
  return { line: String(line), stop: () => child.kill('SIGTERM') && closed }
}

/** Several connections, so that their declarations share a sync. */
async function declareQueues(port, count) {
  let next = 0
  const declare = async () => {
    const client = await RawClient.open(port)
    while (next < count) await client.declare(`queue-${next++}`, true)
    client.end()
  }
  await Promise.all(Array.from({ length: DECLARERS }, declare))
}

async function firstRowsMs(browser, link, queues) {
  const page = await browser.newPage({ locale: 'en-US' })
  try {
    await page.addInitScript(() => {
      globalThis.firstRows = new Promise((resolve) => {
        const check = () =>
          requestAnimationFrame(document.querySelector('tbody a') ? () => resolve(performance.now()) : check)
        check()
      })
    })
    await page.goto(link.replace('/#', '/queues#'))
    await page.getByText(`${queues.toLocaleString('en')} in total`).waitFor()
    return Math.round(await page.evaluate(() => globalThis.firstRows))
  } finally {
    await page.close()
  }
}
