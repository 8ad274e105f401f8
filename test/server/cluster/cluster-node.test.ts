import { setImmediate as tick } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  formatAddress,
  Listener,
  nodeDialWorld,
  nodeRandom,
  nodeTimers,
} from '../../../src/platform/host/index.ts'
import type { LogIndex, LogStatus, Member, NodeId } from '../../../src/protocols/consensus/index.ts'
import { clusterError } from '../../../src/server/cluster/errors.ts'
import { askServer, ClusterNode } from '../../../src/server/cluster/peers/index.ts'
import { refusedAddress } from '../../free-port.ts'
import { fenbu } from '../../tools/cli/command-line.ts'
import { CLUSTER_ID } from './peer-node.ts'

type Group = Parameters<ClusterNode['addGroup']>[1]

const TIMEOUT_MS = 120_000
const IDLE_MS = 1_500
const DEAD: Member = { id: 'dead' as NodeId, address: await refusedAddress() }

/** A server that retries without backoff. */
async function started(id: string, ...groups: readonly Group[]): Promise<Member> {
  const node = new ClusterNode({
    world: {
      ...nodeDialWorld,
      random: nodeRandom,
      timers: { after: (_, action) => nodeTimers.after(0, action) },
    },
    identity: { clusterId: CLUSTER_ID, nodeId: id as NodeId, incarnation: '1' },
    address: '',
    seeds: [],
    initialMembers: [],
    written: () => 1,
    pendingSyncMs: () => (id === 'hung' ? 7_500 : 0),
    peers: { idleTimeoutMs: IDLE_MS },
  })
  for (const [at, group] of groups.entries()) node.addGroup(`group${at}`, group)
  const listener = await Listener.open({ port: 0, services: [node.service()] })
  onTestFinished(async () => {
    await node.close()
    await listener.close({ drainTimeoutMs: 0 })
  })
  return { id: id as NodeId, address: formatAddress(listener.address) }
}

/** A group of the server `a` and the given members; `changes` records the requested membership changes. */
function groupWith(
  others: readonly Member[],
  outgoing: readonly Member[] = [],
): Group & { changes: string[] } {
  const changes: string[] = []
  let changed: object | undefined
  const members = () =>
    changed ?? { voters: [{ id: 'a', address: 'a:1' }, ...others], outgoing, learners: [] }
  return {
    changes,
    status: () => ({ role: 'follower', members: members() }) as unknown as LogStatus,
    appliedIndex: 1 as LogIndex,
    ignored: new Map(),
    readBarrier: async () => 1 as LogIndex,
    changeMembers: async (voters, learners) => {
      changes.push(voters.map(({ id }) => id).join())
      changed = { voters, outgoing: [], learners }
    },
    transfer: async () => undefined,
  }
}

const remove = ({ address }: Member, node: string): Promise<unknown> =>
  askServer(address, { ask: 'remove', node }, { timeoutMs: TIMEOUT_MS })

const status = ({ address }: Member) =>
  fenbu('cluster', 'status', '--url', address, '--timeout-ms', `${TIMEOUT_MS}`)

test('a server that has not yet seen the newest member removes only the requested one', async () => {
  const others = [await started('b'), await started('c')]
  const newcomer = await started('d')
  const group = groupWith(others)
  group.readBarrier = async () => {
    others[2] = newcomer
    return 2 as LogIndex
  }
  await remove(await started('a', group), 'b')
  expect(group.changes).toEqual(['a,c,d'])
})

test.each([
  ['dead', async () => DEAD],
  ['replaced by an empty server', async () => ({ ...(await started('empty')), id: DEAD.id })],
])('a member is not removed if the majority then needs one that is %s', async (_, absent) => {
  const group = groupWith([await started('b'), await absent()])
  const server = await started('a', group)
  await expect(remove(server, 'b')).rejects.toMatchObject({
    code: 'CLUSTER_REJECTED',
    outcome: 'not-executed',
    message: expect.stringContaining('dead at 127.0.0.1:'),
  })
  await remove(server, DEAD.id)
  expect(group.changes).toEqual(['a,b'])
})

test('a member whose disk hangs counts for no majority, takes no change, and shows in the status', async () => {
  const hung = await started('hung', groupWith([]))
  const group = groupWith([await started('b'), hung])
  const server = await started('a', group)
  await expect(remove(server, 'b')).rejects.toThrow('no majority without hung')
  await expect(remove(hung, 'a')).rejects.toThrow('hangs; send the request to another member')
  expect((await status(server)).stdout).toMatch(/^hung\t.*\tdisk hung for 7 s\t/m)
  await remove(server, 'hung')
  expect(group.changes).toEqual(['a,b'])
})

test('a removal that a later group could not follow is refused before it is stored', async () => {
  const b = await started('b')
  const first = groupWith([b, await started('c')])
  await expect(remove(await started('a', first, groupWith([b, DEAD])), 'b')).rejects.toMatchObject({
    outcome: 'not-executed',
    message: expect.stringContaining('no majority without dead'),
  })
  expect(first.changes).toEqual([])
})

test('a server leaves its own removal to a member that stays', async () => {
  const groupOfB = groupWith([])
  const b = await started('b', groupOfB)
  const groupOfA = groupWith([b])
  await groupOfB.changeMembers([{ ...DEAD, id: 'a' as NodeId }, b], [])
  await remove(await started('a', groupOfA), 'a')
  expect([groupOfA.changes, groupOfB.changes]).toEqual([[], ['a,b', 'b']])
})

test('a transfer to an id that no member has is refused, and says where to find the ids', async () => {
  const { address } = await started('a', groupWith([DEAD]))
  const transfer = (node) => askServer(address, { ask: 'transfer', node }, { timeoutMs: TIMEOUT_MS })
  await expect(transfer(DEAD.address)).rejects.toMatchObject({
    code: 'CLUSTER_REJECTED',
    message: expect.stringContaining('is not the id of a member; fenbu cluster status lists the ids'),
  })
  await expect(transfer('a')).resolves.toMatchObject({ nodeId: 'a' })
})

test('a change that may have been made stays unknown, whatever is refused after it', async () => {
  const failures = [clusterError('CLUSTER_UNKNOWN', 'the leader changed')]
  const failing = groupWith([DEAD])
  failing.changeMembers = () =>
    Promise.reject(failures.shift() ?? clusterError('CLUSTER_REJECTED', 'no leader'))
  const unknown = { code: 'CLUSTER_UNKNOWN', outcome: 'unknown' }
  const server = await started('a', failing)
  await expect(remove(server, DEAD.id)).rejects.toMatchObject(unknown)
  await expect(remove(server, DEAD.id)).rejects.toMatchObject({ outcome: 'not-executed' })
  // Made in one group, and refused in the next.
  await expect(remove(await started('a', groupWith([DEAD]), failing), DEAD.id)).rejects.toMatchObject(unknown)
})

test('the status during a change lists each member once, and shows no unreachable one as a follower', async () => {
  const { stdout } = await status(
    await started('a', groupWith([DEAD], [DEAD, { ...DEAD, id: 'b' as NodeId }])),
  )
  const rows = stdout
    .trim()
    .split('\n')
    .slice(1)
    .map((row) => row.split('\t'))
  expect(rows.map(([id, , vote, state]) => [id, vote, state])).toEqual([
    ['a', 'yes', 'no leader'],
    ['dead', 'yes', 'unreachable'],
    ['b', 'leaving', 'unreachable'],
  ])
})

test('a change may take longer than the idle timeout of its connection', async () => {
  const group = groupWith([DEAD])
  const server = await started('a', group)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  const now = vi.spyOn(performance, 'now').mockImplementation(() => Date.now())
  onTestFinished(() => {
    now.mockRestore()
    vi.useRealTimers()
  })
  const { changeMembers } = group
  group.changeMembers = async (...next) => {
    for (let ms = 0; ms < 4 * IDLE_MS; ms += 50) {
      vi.advanceTimersByTime(50)
      // Lets the server read the heartbeats.
      await tick()
    }
    await changeMembers(...next)
  }
  await expect(remove(server, DEAD.id)).resolves.toMatchObject({ nodeId: 'a' })
})

test('the status shows internal counters only with --verbose, and always in JSON', async () => {
  const group = groupWith([])
  group.ignored.set('a second leader', 3)
  const bare = group.status
  group.status = () => ({ ...bare(), epoch: 4, commitIndex: 2 })
  const { address } = await started('a', group)
  const statusWith = (...flags) =>
    fenbu('cluster', 'status', '--url', address, '--timeout-ms', '60000', ...flags)

  const plain = await statusWith()
  expect(plain.stdout).toContain('this server')
  expect(plain.stdout + plain.stderr).not.toMatch(/epoch|index|ignored/)
  expect((await statusWith('--verbose')).stderr).toMatch(
    /group0: epoch \d+, commit index \d+, applied index \d+\ngroup0 has ignored: a second leader \(3\)/,
  )
  const counter = expect.any(Number)
  expect(JSON.parse((await statusWith('--json')).stdout).groups).toMatchObject([
    { epoch: counter, commitIndex: counter, appliedIndex: counter, ignored: { 'a second leader': 3 } },
  ])
})

test('a member that is added under another name keeps its address', async () => {
  const member = await started('b')
  const group = groupWith([{ ...member, address: 'b.example:7430' }])
  const { address } = await started('a', group)
  await expect(
    askServer(address, { ask: 'add', address: member.address }, { timeoutMs: TIMEOUT_MS }),
  ).rejects.toMatchObject({
    code: 'CLUSTER_REJECTED',
    message: expect.stringContaining('is member b already, at b.example:7430'),
  })
  expect(group.changes).toEqual([])
})
