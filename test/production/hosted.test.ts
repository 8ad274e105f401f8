// The parts of the day on hosted engines that need no engine. day.deep.test.ts runs that day.
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { bulkProblems, overlapProblems, silentReports } from './hosted/checks.ts'
import { OPTIONS } from './hosted/edits.ts'
import { allEvents } from './hosted/events.ts'
import { applyEdit, editsOf } from './releases.ts'

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-hosted-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

it('the edits of all releases apply to the reference application', () => {
  const project = temporaryFolder()
  cpSync('examples/nestjs/src', join(project, 'src'), { recursive: true })
  for (const edit of Object.values(editsOf('hosted')).flat()) applyEdit(project, edit)
})

it.each(['docs', 'docs/zh-CN'])(
  '%s/operating/production.md lists the options that the application sets',
  (docs) => {
    const set = OPTIONS.flatMap(([, , replacement]) => replacement.match(/\w+: (?!\$&)(?:\[.*?\]|[^\s,]+)/g))
    const page = readFileSync(`${docs}/operating/production.md`, 'utf8')
    const listed = [...page.matchAll(/^\| `(.+?)` \|.*\]\(.+\) \|$/gm)].map(([, option]) => option)
    expect(listed.toSorted()).toEqual([...new Set(set)].toSorted())
  },
)

it.each([1, 2, 3])('the day of seed %i has each event once, and its deploys in order', (seed) => {
  const names = allEvents(seededRandom(seed), 'PostgreSQL').map(({ name }) => name)
  expect([names.length, new Set(names).size]).toEqual([10, 10])
  expect(names.join()).toMatch(/adds a field.*adds a step.*rollback/)
})

describe('the checks report', () => {
  it('a worker whose problems do not name the outage', () => {
    const reports = [['the broker has not answered'], ['connect ECONNREFUSED'], []].map((outbox) => ({
      outbox,
    }))
    expect(silentReports('broker', reports)).toEqual([
      expect.stringContaining('ECONNREFUSED'),
      expect.stringContaining('[]'),
    ])
  })

  it.each([
    ['still runs it', {}, 1],
    ['ends it later', { endMs: 30 }, 1],
    ['dies later', { exitMs: 30 }, 1],
    ['has ended it', { endMs: 10 }, 0],
    ['has died', { exitMs: 10 }, 0],
  ])(
    'a second execution of a tick only if it overlaps: the first owner %s',
    (_, { endMs, exitMs }, count) => {
      const records = [
        { type: 'start', tick: 'noon', pid: 1, atMs: 0 },
        { type: 'start', tick: 'midnight', pid: 2, atMs: 5 },
        { type: 'start', tick: 'noon', pid: 2, atMs: 20 },
        ...(endMs ? [{ type: 'end', tick: 'noon', pid: 1, atMs: endMs }] : []),
      ]
      const ticksFile = join(temporaryFolder(), 'ticks.jsonl')
      writeFileSync(ticksFile, records.map((record) => `${JSON.stringify(record)}\n`).join(''))
      expect(overlapProblems({ ticksFile, deployment: { exitTimes: new Map([[1, exitMs]]) } })).toHaveLength(
        count,
      )
    },
  )

  it('a lost event of the bulk job', async () => {
    const day = { engines: { sql: async () => [{ count: 1 }] }, journal: { bulkEvents: 2 } }
    expect(await bulkProblems(day)).toHaveLength(1)
  })
})
