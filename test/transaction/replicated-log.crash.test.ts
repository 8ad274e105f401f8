import { fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { identitiesOf } from '../../src/transaction/coordinator/identities.ts'
import { ZooKeeperDecisionLog } from '../../src/transaction/log/zookeeper/decision-log.ts'
import { programPath } from '../built-package.ts'
import { ClusterProcesses } from '../server/cluster/processes/cluster-processes.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { type FileBank, move, openFileBank } from './file-bank.ts'

const WAIT = { timeout: 60_000, interval: 200 }
const [UNDONE, DONE] = [
  [100, 100],
  [90, 110],
]

let cluster: ClusterProcesses
beforeAll(async () => {
  cluster = await ClusterProcesses.start(await loopbackHosts(3))
})
afterAll(() => cluster?.close())

describe('a log on three servers, whose leader is killed with -9 together with the coordinator', () => {
  it.each([
    ['before', 'the decision is sent', [UNDONE]],
    ['while', 'the decision is on its way', [UNDONE, DONE]],
  ])('keeps the balances consistent %s %s, and commits the next transaction', async (when, _, ends) => {
    const bank = await crash(when)
    const transactions = await bank.start({ log: bank.log })
    await vi.waitFor(async () => expect(await bank.prepared()).toBe(0), WAIT)
    const [left, right] = await bank.balances()
    expect(ends).toContainEqual([left, right])
    await move(transactions, bank)
    expect(await bank.balances()).toEqual([left - 10, right + 10])
  })

  it('keeps a confirmed decision, which fenbu tx shows and resolves', async () => {
    const { log, folder, balances } = await crash('after')
    const files = ['left', 'right'].flatMap((name) => ['--database', `${name}=sqlite:${folder}/${name}.db`])
    const tx = async (...words: string[]): Promise<string> =>
      (await fenbu('tx', ...words, '--url', log, ...files)).stdout
    const [{ gid }] = JSON.parse(await tx('list', '--json'))
    expect(await tx('show', gid)).toContain('committed, but')
    expect(await tx('resolve')).toBe('1 finished\n')
    expect(await balances()).toEqual(DONE)
  })

  it('fails the check of fenbu doctor without a majority, and is refused when it is restored from a backup', async () => {
    const inUse = await ZooKeeperDecisionLog.open(urlOf('any'), await identitiesOf(urlOf('any'), []), 1_000)
    await inUse.acquire()
    await inUse.close()
    expect((await fenbu('doctor', urlOf('any'))).stdout).toContain(': ok')
    const leader = await cluster.leader('coordination')
    await Promise.all([leader, (leader + 1) % 3].map((server) => cluster.kill(server)))
    expect((await fenbu('doctor', urlOf('any'), '--timeout-ms', '1500')).stdout).toContain('UNFIT')

    await cluster.kill((leader + 2) % 3)
    const options = [
      '--address',
      cluster.places.addresses[leader]!,
      '--new-ledger',
      '--ledger',
      `${cluster.folder}/ledger`,
    ]
    await fenbu('cluster', 'restore', cluster.data(leader), ...options)
    await cluster.start(leader)
    const { start } = await openFileBank()
    await expect(start({ log: urlOf('any') })).rejects.toMatchObject({ code: 'TX_LOG_COPIED' })
  })
})

function urlOf(path: string): string {
  return `fenbu://${cluster.places.addresses.join()}/${path}`
}

/** Both files have prepared. The server stays dead until the test is over. */
async function crash(when: string): Promise<FileBank> {
  const bank = { ...(await openFileBank()), log: urlOf(when) }
  const leader = await cluster.leader('coordination')
  const child = fork(programPath('test/transaction/dying-with-leader.mjs'), [
    bank.folder,
    bank.log,
    when,
    `${cluster.pid(leader)}`,
  ])
  onTestFinished(() => void child.kill('SIGKILL'))
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  await cluster.ended(leader)
  onTestFinished(() => cluster.start(leader))
  await cluster.leader('coordination')
  expect([await bank.prepared(), await bank.balances()]).toEqual([2, UNDONE])
  return bank
}
