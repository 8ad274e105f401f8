import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, normalize } from 'node:path'
import { expect, test } from 'vitest'
import { MODELS } from '../../sim/models/index.ts'
import { randomPlan, Simulation } from '../../sim/simulator/index.ts'
import { launchChromium, newPage } from '../pages/chromium.ts'

const SEEDS = 20

test('a run in Chromium is the same as in Node, event by event', async () => {
  const server = await serveCompiled()
  const browser = await launchChromium()
  try {
    const page = await newPage(browser)
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    const inBrowser = await page.evaluate(`(async () => {
      const { MODELS } = await import('/sim/models/index.js')
      const { randomPlan, Simulation } = await import('/sim/simulator/index.js')
      return MODELS.map((model) => Array.from({ length: ${SEEDS} }, (_, seed) =>
        new Simulation(model, randomPlan(model, 'swarm', seed)).run().digest))
    })()`)
    const inNode = MODELS.map((model) =>
      Array.from(
        { length: SEEDS },
        (_, seed) => new Simulation(model, randomPlan(model, 'swarm', seed)).run().digest,
      ),
    )
    expect(inBrowser).toEqual(inNode)
  } finally {
    await browser.close()
    server.close()
  }
})

/** The compiled simulator, and an empty page to load it into. */
async function serveCompiled(): Promise<Server> {
  const server = createServer((request, response) => {
    const path = normalize(request.url ?? '/')
    if (path === '/') response.setHeader('content-type', 'text/html').end('<!doctype html>')
    else
      readFile(join('build', path)).then(
        (text) => response.setHeader('content-type', 'text/javascript').end(text),
        () => response.writeHead(404).end(),
      )
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return server
}
