import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type DatabaseHandle } from '../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { type Bank, type BankServer, interrupt, poolOf, startBankServer } from './bank.ts'
import {
  type AnyBank,
  crash,
  DECIDE,
  itFencesAFrozenCoordinator,
  itRecoversAKilledCoordinator,
  itRecoversAKilledRecovery,
  itRecoversManyTransactions,
  POINTS,
  recovered,
} from './killed-coordinator.ts'
import { itSurvivesKilledServices } from './killed-service.ts'
import { itFinishesForAKilledWorker } from './killed-worker.ts'
import { makeMysqlDatabase, mysqlPoolOf, openMixedBank } from './mixed-bank.ts'
import { itCommitsDespiteAKilledLog } from './mysql-log/contracts.ts'
import { itTakesPartForCallers, itTakesSeveralCalls } from './services-contract.ts'
import { mysqlLogOf, postgresLogOf } from './test-log.ts'

let server: BankServer
let mariadb: Awaited<ReturnType<typeof startRealMariaDb>>
beforeAll(async () => {
  ;[server, mariadb] = await Promise.all([startBankServer(), startRealMariaDb()])
})
afterAll(() => Promise.all([server?.stop(), mariadb?.stop()]))

const withOwnLog = (bank: Bank<DatabaseHandle>): AnyBank => ({ ...bank, log: postgresLogOf(bank) })

const POSTGRES_BANK = ['two PostgreSQL databases', () => server.open().then(withOwnLog)] as const
const MIXED_BANK = [
  'PostgreSQL and MariaDB',
  () => openMixedBank(server, mariadb.url).then(withOwnLog),
] as const

/** For cases that use both databases. The mixed bank has both dialects. */
const BANKS = [MIXED_BANK, ...repeatsInDeepRun(POSTGRES_BANK)]
/** For cases that use only the second database. */
const SECOND_DIALECTS = [MIXED_BANK, POSTGRES_BANK]

describe.each(BANKS)('a coordinator of %s that is killed with -9', (_, open) => {
  itRecoversAKilledCoordinator(open, POINTS)
  itRecoversAKilledRecovery(open)
})

describe('a coordinator with its log on MariaDB', () => {
  const open = async (): Promise<AnyBank> => ({
    ...(await openMixedBank(server, mariadb.url)),
    log: mysqlLogOf(await makeMysqlDatabase(mariadb.url)),
  })
  // At the other points no statement of the log is in progress, so they repeat those above.
  const others = POINTS.filter(({ dies }) => dies !== DECIDE)
  itRecoversAKilledCoordinator(open, [
    ...POINTS.filter(({ dies }) => dies === DECIDE),
    ...repeatsInDeepRun(...others),
  ])
  for (const again of repeatsInDeepRun(open)) itRecoversAKilledRecovery(again)
  itFencesAFrozenCoordinator(open)
  itCommitsDespiteAKilledLog(open, () => mariadb.restart(), ['sent'])
})

describe('a decision', () => {
  it('is on disk also with synchronous_commit = off', async () => {
    const bank = withOwnLog(await server.open())
    await bank.left.query(`alter database ${bank.urls.left.split('/').at(-1)} set synchronous_commit = off`)
    await crash(bank, { dies: DECIDE, when: 'after' })
    await server.restart()
    await bank.log.expireLeases()
    await recovered(bank)
    expect(await bank.balances()).toEqual([90, 110])
  })
})

describe.each(BANKS)('a coordinator of %s that is frozen', (_, open) => itFencesAFrozenCoordinator(open))

describe.each(BANKS)('a coordinator of %s that lives', (_, open) => {
  it('is not recovered between prepare and decision, despite recovery scans and a clock jump', async () => {
    const { urls, left, right, balances, prepared } = await open()
    const transactions = await connect({ log: urls.left, databases: { left, right } })
    onTestFinished(() => transactions.close())
    const looked = interrupt(new RegExp(DECIDE), 'before', async () => {
      expect(await prepared()).toBe(2)
      vi.setSystemTime(Date.now() + 86_400_000)
      onTestFinished(() => void vi.useRealTimers())
      // Connecting runs a recovery scan.
      for (let i = 0; i < 3; i++)
        await (await connect({ log: urls.left, databases: { left, right } })).close()
    })
    await transactions.run(async (tx) => {
      for (const [pool, amount] of [
        [left, -10],
        [right, 10],
      ] as const) {
        const session = (await tx.use(pool)) as { query(text: string): Promise<unknown> }
        await session.query(`update account set balance = balance + ${amount}`)
      }
    })
    expect(looked.hasHappened).toBe(true)
    expect(await balances()).toEqual([90, 110])
  })
})

describe.each(SECOND_DIALECTS)(
  'a process that works in the second of %s and is killed with -9',
  (_, open) => {
    itFinishesForAKilledWorker(async () => {
      const { urls, right } = await open()
      return [urls.right, right]
    })
  },
)

describe.each(SECOND_DIALECTS)('a remote branch in the second of %s', (_, open) => {
  itTakesPartForCallers(async () => (await open()).right)
  itTakesSeveralCalls(async () => (await open()).right)
  describe('survives kill -9 of', () => {
    itSurvivesKilledServices(async (count) => {
      const url = (await open()).urls.right
      return Array.from({ length: count }, () => [
        url,
        url.startsWith('mysql') ? mysqlPoolOf(url) : poolOf(url),
      ])
    })
  })
})

describe.each(BANKS)('recovery of %s', (_, open) => itRecoversManyTransactions(open))
