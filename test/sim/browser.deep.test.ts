import { rolldown } from 'rolldown'
import { expect, test } from 'vitest'
import { MODELS } from '../../sim/models/index.ts'
import { randomPlan, Simulation } from '../../sim/simulator/index.ts'
import { launchChromium, newPage } from '../pages/chromium.ts'

const SEEDS = 20

test('a run in Chromium is the same as in Node, event by event', async () => {
  const browser = await launchChromium()
  try {
    const page = await newPage(browser)
    await page.addScriptTag({ content: await bundleSimulator() })
    const inBrowser = await page.evaluate(`(async () => {
      const { MODELS, randomPlan, Simulation } = simulator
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
  }
})

/** A script that defines the global `simulator`. One bundle has each class once. */
async function bundleSimulator(): Promise<string> {
  const code = ['models', 'simulator']
    .map((name) => `export * from '${process.cwd()}/build/sim/${name}/index.js'`)
    .join('\n')
  const entry = {
    name: 'entry',
    resolveId: (id) => (id === 'entry' ? id : null),
    load: (id) => (id === 'entry' ? code : null),
  }
  const build = await rolldown({ input: 'entry', platform: 'browser', plugins: [entry] })
  return (await build.generate({ format: 'iife', name: 'simulator' })).output[0].code
}
