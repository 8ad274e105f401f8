import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import {
  connect,
  type DatabaseHandle,
  listInDoubt,
  openSqlite,
  type Participant,
} from '../../src/transaction/index.ts'
import { programPath } from '../built-package.ts'
import { callFrom, MemoryRegistry, serve } from '../rpc/fixture.ts'
import { openFileBank } from './file-bank.ts'
import { execute, REGRET, read } from './services-contract.ts'

/** One database per crash point: a file has one prepared branch at a time, while a server's handles may share a database. */
type Open = (count: number) => Promise<readonly (readonly [url: string, database: DatabaseHandle])[]>

/** No transaction times out at its crash point, however slow the machine is. */
const LONG_TIMEOUTS = {
  timeoutMs: 600_000,
  lockTimeoutMs: 600_000,
  commitTimeoutMs: 600_000,
  leaseMs: 600_000,
}
const COMMITTED = ['after-committed', 'before-committed']
const POINTS = [
  'at-work',
  'before-answer',
  'after-prepared',
  'before-rolled-back',
  'after-rolled-back',
  ...COMMITTED,
]

/** One transaction is halted at each point in `dying-service.mjs` when the process is killed. */
export function itSurvivesKilledServices(open: Open): void {
  it('the callee, at each point: another instance completes each branch as the caller has decided', async () => {
    const { callee, halted, startCaller, left, registry, listed, targets, expectExact } = await setUp(open)
    const { transactions, services } = await startCaller()
    const runs = Promise.allSettled(
      POINTS.map((point, at) =>
        transactions.run(async (tx) => {
          await services[at]!.in(tx).work()
          await execute(tx, left, `insert into effect values ('${point}')`)
          if (point.endsWith('back')) throw REGRET
        }),
      ),
    )
    await halted
    expect(await listInDoubt(targets)).toHaveLength(4)
    await kill(callee)
    await runs
    for (const { id } of listed) registry.remove(id)
    const [next, server] = [await connect(targets), await serve(registry)]
    onTestFinished(() => next.close())
    for (const point of POINTS) await server.provide(point, next.participant(targets.databases[point]!, {}))
    await expectExact()
  })

  it('the caller, at each point: the next one commits what was decided, and rolls back the rest', async () => {
    const { halted, startCaller, log, logFile, left, address, targets, expectExact } = await setUp(open)
    const caller = start({ log, urls: { left: `sqlite:${left.path}` }, address })
    await halted
    await kill(caller)
    expect(await listInDoubt(targets)).toHaveLength(4)
    await logFile.query('update fenbu_coordinator set lease_ends_ms = 0')
    await logFile.query('update fenbu_saga set due_ms = 0 where decision is not null')
    await startCaller()
    await expectExact()
  })
}

async function setUp(open: Open) {
  const [opened, bank] = await Promise.all([open(POINTS.length), openFileBank()])
  const { log, left, folder } = bank
  const distinct = [...new Map(opened).values()]
  for (const database of [left, ...distinct]) await read(database, 'create table effect (what text)')
  const databases = Object.fromEntries(POINTS.map((point, at) => [point, opened[at]![1]]))
  const urls = Object.fromEntries(POINTS.map((point, at) => [point, opened[at]![0]]))
  const targets = { log: `sqlite:${folder}/callee.db`, databases }
  const callee = start({ log: targets.log, urls })
  const [address] = await once(callee, 'message')
  const registry = new MemoryRegistry()
  const logFile = await openSqlite(log)
  onTestFinished(() => logFile.close())
  return {
    ...{ callee, address, registry, log, logFile, left, targets },
    listed: POINTS.map((point) => registry.list(point, address)),
    halted: once(callee, 'message'),
    async startCaller() {
      const client = callFrom(registry)
      const transactions = await bank.start({ databases: { left }, ...LONG_TIMEOUTS })
      const services = POINTS.map((point) =>
        transactions.service(point, client.service<Participant & { work(): Promise<void> }>(point)),
      )
      return { transactions, services }
    },
    async expectExact() {
      await expect.poll(async () => (await logFile.query('select problem from fenbu_saga')).rows).toEqual([])
      expect(await listInDoubt(targets)).toEqual([])
      expect([await effectsIn([left]), await effectsIn(distinct)]).toEqual([COMMITTED, COMMITTED])
    },
  }
}

async function effectsIn(databases: readonly DatabaseHandle[]): Promise<readonly string[]> {
  const rows = await Promise.all(
    databases.map((each) => read<{ what: string }>(each, 'select what from effect')),
  )
  return rows
    .flat()
    .map(({ what }) => what)
    .sort()
}

function start(plan: object): ChildProcess {
  const child = fork(programPath('test/transaction/dying-service.mjs'), [
    JSON.stringify({ ...plan, points: POINTS }),
  ])
  onTestFinished(() => void child.kill('SIGKILL'))
  return child
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL')
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
}
