import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { SupervisedProcess } from '../../examples/shop/src/supervisor/supervised-process.ts'
import { shopFolder } from './shop-process.ts'

/** Becomes ready on the listed start numbers, and exits at once on all others. */
const PROGRAM = `
const [start, ...ups] = process.argv.slice(4)
if (!ups.includes(start)) process.exit(1)
process.on('disconnect', () => process.exit())
process.on('message', () => process.exit())
process.send({ type: 'ready', ready: { url: start } })
`

test('a process that was ready once is restarted until it starts again', async () => {
  const process = await supervise('1', '6')
  expect(await process.up).toEqual({ url: '1' })
  process.kill('SIGKILL')
  await expect.poll(() => process.ready).toEqual({ url: '6' })
})

test('a process that never worked is given up', async () => {
  await expect((await supervise('5')).up).rejects.toThrow('could not be started')
})

async function supervise(...ups: readonly string[]): Promise<SupervisedProcess> {
  const folder = await shopFolder()
  const program = join(folder.path, 'program.mjs')
  await writeFile(program, PROGRAM)
  const nothing = (): void => undefined
  let starts = 0
  const supervised = new SupervisedProcess({
    name: 'tested',
    program: pathToFileURL(program).href,
    args: () => [`${++starts}`, ...ups],
    log: nothing,
    onReady: nothing,
    onDied: nothing,
    changed: nothing,
    onMessage: nothing,
  })
  onTestFinished(async () => {
    await supervised.drain(1_000)
    await folder.remove()
  })
  return supervised
}
