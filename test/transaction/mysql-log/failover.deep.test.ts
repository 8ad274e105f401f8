import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { REPLICATED_ENGINES } from '../../interop/mysql-failover.ts'
import { frozen } from '../frozen.ts'
import { DECIDE, start } from '../killed-coordinator.ts'
import { itSurvivesFailovers, startRecovery, startReplicatedBank, untilRecovered } from './failover.ts'

describe('the log on a replicated MySQL 8.4', () => itSurvivesFailovers('MySQL 8.4'))

it.each(REPLICATED_ENGINES)(
  'with asynchronous replication of %s, prepared branches survive a failover without their decision, and are rolled back',
  async (engine) => {
    const bank = await startReplicatedBank(engine, { replication: 'asynchronous' })
    const coordinator = start(bank, { dies: DECIDE, when: 'before', signal: 'SIGSTOP' })
    onTestFinished(() => void coordinator.kill('SIGKILL'))
    await frozen(coordinator)
    await bank.servers.stopReplication()
    coordinator.kill('SIGCONT')
    expect((await once(coordinator, 'message'))[0]).toBe('committed')
    coordinator.kill('SIGKILL')

    await bank.servers.crashAndPromote()
    expect(await bank.ask('xa recover')).toHaveLength(2)
    expect(await bank.ask('select gid from fenbu_decision')).toEqual([])
    await startRecovery(bank)
    await untilRecovered(bank)
    expect(await bank.balances()).toEqual([100, 100])
  },
)
