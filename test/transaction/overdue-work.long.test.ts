import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { nodeTimers } from '../../src/platform/host/index.ts'
import { SqliteDecisionLog } from '../../src/transaction/log/sqlite/decision-log.ts'
import { resolveTransactionsOptions } from '../../src/transaction/options.ts'
import { remoteBranchName } from '../../src/transaction/remote/protocol.ts'
import { Branch } from '../../src/transaction/resource/branch.ts'
import { databasesOf } from '../../src/transaction/resource/databases.ts'
import { Transactions } from '../../src/transaction/transactions.ts'
import { samplesOf } from '../outbox/virtual-outbox.ts'
import { Disk, FileProcess } from './virtual-machine.ts'

const TIMES = { timeoutMs: 3_000, lockTimeoutMs: 300, commitTimeoutMs: 1_000, leaseMs: 1_000 }
/** Longer than the expiry of a lease, the time limit of the report and two checks together. */
const REPORTED_MS = 15_000
const INPUT = { card: 'private-4711' }
const never = () => new Promise(() => {})

/** Processes of several releases on virtual time, which share a log and the files `left` and `right`. */
async function openDeployment() {
  const folder = mkdtempSync(`${tmpdir()}/fenbu-overdue-`)
  const time = new VirtualTime()
  const random = seededRandom(1)
  const disk = await Disk.mount(`${folder}/disk`, random)
  disk.files.left.observer.exec('create table sale (id int)')
  // The saga log delays its deletions on these timers.
  const timers = vi.spyOn(nodeTimers, 'after').mockImplementation(time.timers.after)
  const running = []
  /** Every problem that any process has had. */
  const reported = new Set()
  onTestFinished(() => {
    for (const { process } of running) process.kill()
    timers.mockRestore()
    disk.close()
    rmSync(folder, { recursive: true })
  })

  async function runUntil(isDone) {
    const settle = async () => {
      await new Promise(setImmediate)
      for (const { process, transactions } of running)
        if (!process.isDead) for (const problem of transactions?.problems ?? []) reported.add(problem)
    }
    await time.run(settle, Number.POSITIVE_INFINITY, isDone)
  }

  async function complete(promise) {
    let isDone = false
    const ended = promise.finally(() => (isDone = true))
    await runUntil(() => isDone)
    return ended
  }

  /** `files`: by database name. `steps`: the cancel of each step, by its name. */
  async function start({ files = { shop: 'left' }, steps = {}, ...times }) {
    const process = new FileProcess(`p${running.length}`, time, random)
    const started = { process }
    running.push(started)
    const log = process.open(disk.files.log)
    const handles = Object.fromEntries(
      Object.entries(files).map(([name, file]) => [name, process.open(disk.files[file])]),
    )
    const options = resolveTransactionsOptions({ log, databases: handles, ...TIMES, ...times })
    const decisions = await complete(SqliteDecisionLog.open(log, Object.keys(files), TIMES.leaseMs))
    const world = { clock: time.clock, timers: process.timers, random, keepAlive: () => () => {} }
    const databases = databasesOf(handles)
    const transactions = await complete(new Transactions(decisions, databases, options, world).open())
    const defined = Object.entries(steps).map(([name, cancel]) =>
      transactions.step(name, { action: async () => {}, cancel }),
    )
    /** Calls all steps in a transaction that then continues with `rest`. */
    const begin = (rest = never) =>
      complete(
        new Promise((called) => {
          const saga = transactions.run(async (tx) => {
            for (const step of defined) await tx.call(step, INPUT)
            called()
            await rest()
          })
          saga.catch(() => {})
        }),
      )
    return Object.assign(started, { transactions, databases, decisions, begin })
  }

  const advance = (ms) => complete(new Promise((resolve) => time.after(ms, resolve)))
  const sagas = () => disk.files.log.observer.query('select gid from fenbu_saga').rows
  return { start, advance, complete, reported, sagas }
}

const succeed = async () => {}
const take = { take: succeed }
const BOTH = { shop: 'left', stock: 'right' }

describe('work that no running process can finish', () => {
  it.each([
    ['a renamed step', { steps: take }, { steps: { reserve: succeed } }, /steps of .* not defined take:/],
    ['the removal of all steps', { steps: take }, {}, /steps of .* not defined take:/],
    [
      'a renamed database',
      { steps: take },
      { steps: take, files: { store: 'left' } },
      /transactions of p0.* lacks its databases shop:/,
    ],
    [
      'a removed database, or the rollback of an added one',
      { steps: take, files: BOTH },
      { steps: take },
      /transactions of p0.* lacks its databases stock:/,
    ],
  ])('is reported by every process after %s, until one can', async (_, before, after, problem) => {
    const { start, advance, sagas } = await openDeployment()
    const old = await start(before)
    await old.begin()
    old.process.kill()
    const deployed = [await start(after), await start(after)]

    await advance(REPORTED_MS)
    for (const { transactions } of deployed) {
      expect(transactions.problems).toEqual([expect.stringMatching(problem)])
      expect(transactions.problems[0]).not.toContain(INPUT.card)
      expect(Object.values(samplesOf(transactions.metrics, 'fenbu_transaction_problems'))).toEqual([1])
    }

    await start(before)
    await advance(4_000)
    expect(sagas()).toEqual([])
    for (const { transactions } of deployed) expect(transactions.problems).toEqual([])
  })

  it('is reported by a process that never tries a compensation that keeps failing', async () => {
    const { start, advance } = await openDeployment()
    const failing = await start({
      steps: { take: () => Promise.reject(new Error('the input is not valid')) },
    })
    const other = await start({})
    await failing.begin(() => Promise.reject(new Error('no money')))

    await advance(REPORTED_MS)
    expect(failing.transactions.problems).toEqual([expect.stringMatching(/steps of .* is not valid/)])
    expect(other.transactions.problems).toEqual([expect.stringMatching(/steps of .* fenbu tx show/)])
  })

  it('is reported for a remote branch whose caller is gone, but not while the caller may still run', async () => {
    const { start, advance, complete, reported } = await openDeployment()
    const { transactions, databases } = await start({})
    const name = remoteBranchName('caller/1/1', 'secret')
    const prepare = async ([database]) => {
      const branch = await Branch.begin(database, name, { hasReturned: true, hasSucceeded: true }, TIMES)
      await branch.query('insert into sale values (1)')
      return branch.prepare()
    }
    await complete(prepare([...databases.values()]))

    await advance(12_000)
    expect([...reported]).toEqual([])
    // An idle process lists its databases every 2 s, and SQLite does not record the time of a prepare.
    await advance(4_000)
    expect(transactions.problems).toEqual([expect.stringContaining(`fenbu tx show ${name}`)])
  })
})

describe('no work is reported', () => {
  it('while an old process can still finish the renamed step of one that was killed', async () => {
    const { start, advance, reported, sagas } = await openDeployment()
    const killed = await start({ steps: { take: never } })
    await start({ steps: { reserve: succeed }, files: BOTH })
    await start({ steps: take })
    // One saga is open, and the other is under the work lease of the process.
    await killed.begin()
    await killed.begin(() => Promise.reject(new Error('no money')))
    await advance(200)
    killed.process.kill()
    expect(sagas()).toHaveLength(2)

    await advance(REPORTED_MS)
    expect([[...reported], sagas()]).toEqual([[], []])
  })

  it('for a long saga of another service, or after a clean stop of a process with another database', async () => {
    const { start, advance, complete, reported, sagas } = await openDeployment()
    await complete((await start({ files: BOTH })).transactions.close())
    await start({})
    await (await start({ steps: take, timeoutMs: 600_000 })).begin()

    await advance(REPORTED_MS)
    expect([...reported]).toEqual([])
    expect(sagas()).toHaveLength(1)
  })

  it('for a committed saga of a removed step that waits only for its deletion', async () => {
    const { start, advance, complete, reported, sagas } = await openDeployment()
    const { decisions } = await start({})
    await complete(
      decisions.sagas.add('gone/1/1', [{ number: 1, name: 'take', input: '1', hasConfirm: false }]),
    )
    await complete(decisions.sagas.decide('gone/1/1', 'confirm'))

    await advance(REPORTED_MS)
    expect([...reported]).toEqual([])
    expect(sagas()).toHaveLength(1)
  })
})
