import { expect, test } from 'vitest'
import type { ArrivedSnapshot } from '../../../src/server/cluster/group-peers.ts'
import { type InstallerSetup, SnapshotInstaller } from '../../../src/server/cluster/snapshot-installer.ts'

test('snapshots that the log rejects are deleted at once, and the accepted one is installed', async () => {
  const done: string[] = []
  const arrived = (index: number): ArrivedSnapshot =>
    ({
      position: { index },
      arrival: { name: index, discard: async () => void done.push(`removes ${index}`) },
    }) as unknown as ArrivedSnapshot
  const writes: (() => void)[] = []
  const installer = new SnapshotInstaller({
    snapshots: {
      retain: async ({ name }: { readonly name: number }) => void done.push(`keeps ${name}`),
      adopt: async () => void done.push('adopts'),
      load: async () => undefined,
    },
    stream: { name: 'test', firstIndex: 1 },
    // A disk that is full for a while.
    writes: { push: (_write: unknown, _bytes: number, written: () => void) => void writes.push(written) },
    snapshotter: { idle: async () => undefined, replaced: () => undefined },
    machine: { restore: () => undefined },
  } as unknown as InstallerSetup)
  let installing: Promise<void> | undefined
  const wanted = arrived(10)
  await installer.arrived(wanted, () => {
    installing = installer.install(wanted.position)
  })
  for (const index of [20, 30, 40]) await installer.arrived(arrived(index), () => undefined)
  expect(done).toEqual(['keeps 10', 'removes 20', 'removes 30', 'removes 40'])
  writes[0]!()
  await installing
  expect(done.at(-1)).toBe('adopts')
})
