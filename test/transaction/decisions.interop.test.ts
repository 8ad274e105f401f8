import { afterAll, beforeAll, describe } from 'vitest'
import { type RealZooKeeper, startRealZooKeeper } from '../interop/real-zookeeper.ts'
import { type BankServer, startBankServer } from './bank.ts'
import { itIsALogOfDecisions } from './decisions-contract.ts'
import { itKeepsALogInItsTree } from './tree-log.ts'

let postgres: BankServer
let zookeeper: RealZooKeeper
beforeAll(async () => {
  ;[postgres, zookeeper] = await Promise.all([startBankServer(), startRealZooKeeper()])
})
afterAll(() => Promise.all([postgres?.stop(), zookeeper?.stop()]))

describe('the log in PostgreSQL', () => {
  itIsALogOfDecisions(async () => {
    const { urls, left } = await postgres.open()
    const text = `update fenbu_coordinator set lease_ends = lease_ends - $1 * interval '1 ms'`
    return { log: urls.left, later: (ms) => left.query(text, [ms]) }
  })
})

describe('the log in the tree of ZooKeeper', () => itKeepsALogInItsTree(() => zookeeper.url))
