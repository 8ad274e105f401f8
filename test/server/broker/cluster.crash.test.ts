import { test } from 'vitest'
import { FAULTS, survivesFaults } from './cluster-faults.ts'

test('a cluster loses and reorders no confirmed message when its leader is killed, frozen or cut off, or a follower is killed', async () => {
  await survivesFaults(FAULTS.filter(({ kind, victim }) => victim === 'leader' || kind === 'kill'))
})
