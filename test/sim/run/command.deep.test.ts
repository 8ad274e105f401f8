import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const run = promisify(execFile)

function sim(...options: string[]): Promise<{ stdout: string }> {
  return run(process.execPath, ['scripts/sim.js', ...options])
}

test('npm run sim ends with what happened in how many runs, whatever the number of threads', async () => {
  const lines = await Promise.all(
    ['1', '2'].map(async (jobs) => {
      const { stdout } = await sim('--protocol', 'register', '--seeds', '50', '--jobs', jobs)
      return JSON.parse(stdout.trimEnd().split('\n').at(-1)!)
    }),
  )
  expect(lines[0]).toMatchObject({
    seeds: 50,
    events: expect.any(Number),
    eventsPerSecond: expect.any(Number),
    eventsPerCpuSecond: expect.any(Number),
    virtualHours: expect.any(Number),
    faults: { partition: expect.any(Number), 'message lost': expect.any(Number) },
    coverage: { 'primary restarted': expect.any(Number) },
    violations: [],
  })
  const changing = { eventsPerSecond: 0, eventsPerCpuSecond: 0, virtualHours: 0 }
  expect({ ...lines[0], ...changing }).toEqual({ ...lines[1], ...changing })
})

test('runs several protocols until each has had as many events as were asked for', async () => {
  const { stdout } = await sim('--protocol', 'register,paxos', '--events', '50000', '--json')
  const tallies = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(tallies.map(({ protocol }) => protocol)).toEqual(['register', 'paxos'])
  for (const { events, seeds } of tallies) {
    expect(events).toBeGreaterThanOrEqual(50_000)
    // Runs that are in progress when the limit is reached still count.
    expect(events - 50_000).toBeLessThan((events / seeds) * 100)
  }
})

test('shrinks a failing run to a file, and replays it', async () => {
  const settings = JSON.stringify({ bug: 'claims early' })
  const failed = sim('--protocol', 'register', '--seeds', '20', '--settings', settings, '--shrink')
  const { stdout } = await failed.catch((error) => error)
  expect(stdout).toContain(`-- --protocol register --profile swarm --settings '${settings}' --seed `)
  const [, file = ''] = /--protocol register --replay (\S+)/.exec(stdout)!
  const replayed = await sim('--protocol', 'register', '--replay', file).catch((error) => error)
  expect(replayed.stdout).toMatch(/^ +[\d.]+ {2}[12] writes 1$/m)
  expect(replayed.stdout.trimEnd().split('\n').at(-1)).toMatch(/^VIOLATED "a backup has what it claimed"/)
  await rm(file)
})

test('says what it can do', async () => {
  expect((await sim('--help')).stdout).toMatch(/--replay FILE/)
  await expect(sim('--protocol', 'none')).rejects.toMatchObject({ code: 2 })
  expect(JSON.parse(readFileSync('package.json', 'utf8')).scripts.sim).toMatch(/scripts\/sim\.js/)
})
