// The contracts and crash points of the log on MySQL 8.4 and 8.0, behind a proxy, and on the application's clients.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/transaction/index.ts'
import { MYSQL_LTS_VERSION } from '../../interop/conda.ts'
import { startProxySql } from '../../interop/proxy-sql.ts'
import { type RealMariaDb, startRealMariaDb } from '../../interop/real-mariadb.ts'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { sharedBankServer, startBankServer } from '../bank.ts'
import {
  itFencesAFrozenCoordinator,
  itRecoversAKilledCoordinator,
  itRecoversAKilledRecovery,
  itRecoversManyTransactions,
} from '../killed-coordinator.ts'
import { itEndsTheStepsOfAKilledProcess } from '../killed-steps.ts'
import { makeMysqlDatabase, mysqlPoolOf } from '../mixed-bank.ts'
import { mysqlLogOf } from '../test-log.ts'
import { CLIENTS } from './clients.ts'
import {
  expectNoFallbackToXa,
  itCommitsDespiteAKilledLog,
  itFinishesStepsOfAKilledWorker,
  itIsALog,
  itRunsSagas,
  type LogFor,
  type NewUrl,
} from './contracts.ts'

const sharedUrl = async () => (await sharedMariaDb()).url

/** Two PostgreSQL databases and a log on MySQL. */
function bankOpener(newUrl: NewUrl, logFor?: LogFor) {
  return async () => {
    const url = await newUrl()
    return { ...(await (await sharedBankServer()).open()), log: mysqlLogOf(url, await logFor?.(url)) }
  }
}

function itPassesAllContracts(newUrl: NewUrl, logFor?: LogFor): void {
  const openBank = bankOpener(newUrl, logFor)
  itIsALog(newUrl, logFor)
  itRunsSagas(newUrl, logFor)
  itFinishesStepsOfAKilledWorker(newUrl, logFor)
  itEndsTheStepsOfAKilledProcess(openBank)
  itRecoversAKilledCoordinator(openBank)
  itRecoversAKilledRecovery(openBank)
  itFencesAFrozenCoordinator(openBank)
}

describe.each([MYSQL_LTS_VERSION, '8.0'])('the log on MySQL %s', (version) => {
  let server: RealMariaDb
  beforeAll(async () => {
    server = await startRealMariaDb('conda', [], version)
  })
  afterAll(() => server?.stop())
  const newUrl = () => makeMysqlDatabase(server.url)

  itPassesAllContracts(newUrl)
  if (version === MYSQL_LTS_VERSION) {
    itCommitsDespiteAKilledLog(bankOpener(newUrl), () => server.restart())
    return
  }

  it('refuses XA across two databases', async () => {
    const urls = [await newUrl(), await newUrl()]
    const [orders, stock] = urls.map(mysqlPoolOf)
    await expect(connect({ log: urls[0], databases: { orders, stock } })).rejects.toMatchObject({
      code: 'TX_PREPARE_DISABLED',
    })
  })

  it('has prepared nothing, even for a saga whose database cannot be the pivot', async () => {
    await expectNoFallbackToXa(newUrl)
    const { rows } = await mysqlLogOf(server.url).query(`show global status like 'Com_xa_prepare'`)
    expect(rows).toMatchObject([{ Value: '0' }])
  })
})

describe('the log behind a proxy', () => {
  itPassesAllContracts(sharedUrl, async (url) => (await startProxySql(url)).url)
})

describe('the log on the shared server', () => {
  itFinishesStepsOfAKilledWorker(sharedUrl)
  itRecoversManyTransactions(async () => {
    // The shared PostgreSQL allows too few prepared transactions.
    const server = await startBankServer()
    onTestFinished(() => server.stop())
    return { ...(await server.open()), log: mysqlLogOf(await sharedUrl()) }
  })
})

describe.each(CLIENTS)('the log on %s', (_, logFor) => itIsALog(sharedUrl, logFor))
