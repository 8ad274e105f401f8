import { afterAll, beforeAll, describe, onTestFinished } from 'vitest'
import { connect, type Transaction } from '../../src/transaction/index.ts'
import { PostgresDecisionLog } from '../../src/transaction/log/postgres/decision-log.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'
import { type BankServer, sharedBankServer } from './bank.ts'
import { itEndsTheStepsOfAKilledProcess } from './killed-steps.ts'
import { itDoesStepsForOthers } from './market.ts'
import { itIsASagaLog } from './saga-log-contract.ts'
import { mysqlLogOf, postgresLogOf } from './test-log.ts'

let server: BankServer
beforeAll(async () => {
  server = await sharedBankServer()
})
afterAll(() => server.stop())

describe('the log of steps in PostgreSQL', () => {
  itIsASagaLog(async () => {
    const { urls, left } = await server.open()
    const decisions = await PostgresDecisionLog.open(urls.left, [], 10_000)
    onTestFinished(() => decisions.close())
    const later = async (ms: number): Promise<void> => {
      await left.query('update fenbu_saga set due_ms = due_ms - $1, begun_ms = begun_ms - $1', [ms])
    }
    return { log: decisions.sagas, later }
  })
})

describe('a step in the PostgreSQL database of another service', () => {
  itDoesStepsForOthers(async () => {
    const { urls, left, right, balances } = await server.open()
    const buyer = await connect({ log: urls.left, databases: { left } })
    onTestFinished(() => buyer.close())
    const seller = await connect({ log: urls.right, databases: { right } })
    onTestFinished(() => seller.close())
    const add = async (tx: Transaction, amount: number): Promise<void> => {
      await (await tx.use(right)).query('update account set balance = balance + $1', [amount])
    }
    return { buyer, seller, database: right, add, balance: async () => (await balances())[1] }
  })
})

describe.each([
  ['PostgreSQL', postgresLogOf],
  ['MariaDB', async () => mysqlLogOf((await sharedMariaDb()).url)],
])('a process with its log on %s that is killed with -9', (_, logOf) => {
  itEndsTheStepsOfAKilledProcess(async () => {
    const bank = await server.open()
    return { ...bank, log: await logOf(bank) }
  })
})
