import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { below, seededRandom } from '../../../sim/simulator/index.ts'
import { bundledProgram } from '../../bundle.ts'
import { effort, firstSeed } from '../../effort.ts'

/** At least so many, and with all tests more as long as there is time. */
const KILLS_MIN = 100 * effort
const KILLS_MAX = 300 * effort
const TIME_MS = effort < 1 ? 0 : 25_000 * effort
const CHAINS = 2
/** A process is killed after a random number of acknowledgements, and then at a random moment. */
const ACKS_MAX = 60
const DELAY_MS_MAX = 10
/** Some are killed while they open the log. */
const OPENING_MS_MAX = 120
const PROGRAM = await bundledProgram('test/server/storage/fixtures/appending.mjs')

const children = new Set<ChildProcess>()
const folders: string[] = []
afterEach(() => {
  for (const child of children) child.kill('SIGKILL')
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true })
})

/** The writes that one log has acknowledged, over all its restarts. */
class Acknowledged {
  readonly acknowledged = new Map<string, number>()
  readonly cut = new Map<string, number>()
  lives = 0
  acks = 0
  killedWhileOpening = 0

  read(line: string): void {
    const [verb, stream = '', ...numbers] = line.split(' ')
    const [first = 0, last = 0] = numbers.map(Number)
    if (verb === 'ack') {
      expect(first, 'acknowledged in order').toBe((this.acknowledged.get(stream) ?? 0) + 1)
      this.acknowledged.set(stream, first)
      this.acks++
    } else if (verb === 'cut') this.cut.set(stream, first)
    else if (verb === 'found') {
      expect(last, `${stream}: everything acknowledged is there`).toBeGreaterThanOrEqual(
        this.acknowledged.get(stream) ?? 0,
      )
      expect(first - 1, `${stream}: truncated records are gone`).toBeGreaterThanOrEqual(
        this.cut.get(stream) ?? 0,
      )
      this.acknowledged.set(stream, last)
    } else expect(line).toBe('ready')
  }
}

const draw = seededRandom(firstSeed)
const random = (): number => below(draw, 2 ** 30) / 2 ** 30

/** Lets a process append for a while, kills it, and reads every line that it has printed. */
async function oneLife(folder: string, acknowledged: Acknowledged): Promise<void> {
  const child = spawn(process.execPath, [PROGRAM, folder, '8'], { stdio: ['ignore', 'pipe', 'inherit'] })
  children.add(child)
  const acks = random() * ACKS_MAX
  const moment = random()
  const isEarly = random() < 0.1
  let isDoomed = false
  let text = ''
  const exited = once(child, 'close')
  const kill = (): void => void child.kill('SIGKILL')
  if (isEarly) child.once('spawn', () => setTimeout(kill, 60 + OPENING_MS_MAX * moment))
  child.stdout!.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk
    if (isDoomed || !text.includes('ready') || text.split('ack').length <= acks) return
    isDoomed = true
    setTimeout(kill, DELAY_MS_MAX * moment)
  })
  const [code, signal] = await exited
  children.delete(child)
  expect([code, signal], 'it is killed, it does not fail').toEqual([null, 'SIGKILL'])
  const lines = text.split('\n')
  // The last line has no newline, and is ignored.
  for (const line of lines.slice(0, -1)) acknowledged.read(line)
  acknowledged.lives++
  if (!text.includes('ready')) acknowledged.killedWhileOpening++
}

async function chain(endMs: number): Promise<Acknowledged> {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-crash-'))
  folders.push(folder)
  const acknowledged = new Acknowledged()
  const isEnough = (): boolean =>
    acknowledged.lives >= KILLS_MAX / CHAINS ||
    (acknowledged.lives >= KILLS_MIN / CHAINS && performance.now() > endMs)
  while (!isEnough()) await oneLife(folder, acknowledged)
  return acknowledged
}

test('a process that is killed hundreds of times at any moment loses nothing that it acknowledged', async () => {
  const endMs = performance.now() + TIME_MS
  const chains = await Promise.all(Array.from({ length: CHAINS }, () => chain(endMs)))
  const total = (count: (acknowledged: Acknowledged) => number): number =>
    chains.reduce((sum, acknowledged) => sum + count(acknowledged), 0)
  expect(total(({ lives }) => lives)).toBeGreaterThanOrEqual(KILLS_MIN)
  expect(total(({ acks }) => acks)).toBeGreaterThan(10 * KILLS_MIN)
  expect(
    total(({ cut }) => cut.size),
    'prefixes were truncated',
  ).toBeGreaterThan(0)
}, 300_000)
