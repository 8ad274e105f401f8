import {
  seededRandom,
  VirtualDisk,
  VirtualNetwork,
  VirtualProcess,
  VirtualTime,
} from '../../../../sim/simulator/index.ts'
import { Connection } from '../../../../src/platform/host/index.ts'
import { Replica } from '../../../../src/server/cluster/index.ts'
import { networkPeers, Peers } from '../../../../src/server/cluster/peers/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../../../src/server/member/consensus-protocols.ts'
import { SnapshotStore } from '../../../../src/server/storage/snapshot-store.ts'
import { WriteAheadLog } from '../../../../src/server/storage/write-ahead-log.ts'
import { CountingMachine } from '../counting-machine.ts'
import { addressOf, memberOf } from './virtual-node.ts'

const PACKET_BYTES = 16 * 1024
const settle = () => new Promise((resolve) => setImmediate(resolve))

/** Keeps only the index of each entry, because the entries of these tests are large. */
class IndexMachine extends CountingMachine {
  apply({ index }) {
    this.texts.push(`${index}`)
  }
}

/**
 * Members with the default options in virtual time, each with the groups `large` and `small`, all led by the first member.
 * Everything that a member sends passes one queue of `bitsPerSecond`, in order and without a size limit: the worst router.
 */
export async function slowUplinks({ members: count = 3, bitsPerSecond = 20e6, delayMs = 0 } = {}) {
  const time = new VirtualTime()
  const nature = () => ({ delayMsMax: 0.2, capacityBytes: 2 ** 30, splitting: 0 })
  const network = new VirtualNetwork(time, seededRandom('network'), { nature })
  const members = Array.from({ length: count }, (_, at) => memberOf(`n${at}`))

  async function until(isDone, withinMs = 60_000) {
    const endMs = time.nowMs + withinMs
    await time.run(settle, 1_000_000, () => isDone() || time.nowMs >= endMs)
    if (!isDone()) throw new Error(`not within ${withinMs} ms: ${isDone}`)
  }

  async function settled(work, withinMs?: number) {
    let isSettled = false
    const note = () => (isSettled = true)
    work.then(note, note)
    await until(() => isSettled, withinMs)
    return work
  }

  const pass = (ms) => settled(new Promise((resolve) => time.after(ms, resolve)), ms + 1_000)

  async function open(member) {
    const disk = new VirtualDisk(time, seededRandom(`${member.id} disk`), { capacityBytes: 2 ** 32 })
    const { world } = new VirtualProcess(time, disk, seededRandom(member.id))
    const uplink = { freeAtMs: 0, sentBytes: 0, delayMs }
    const throttled = (stream) => {
      const write = stream.write.bind(stream)
      stream.write = (bytes, taken) => {
        for (let at = 0; at < bytes.length; at += PACKET_BYTES) {
          const packet = bytes.slice(at, at + PACKET_BYTES)
          uplink.freeAtMs = Math.max(uplink.freeAtMs, time.nowMs) + (packet.length * 8_000) / bitsPerSecond
          time.after(uplink.freeAtMs + uplink.delayMs - time.nowMs, () => write(packet, () => undefined))
        }
        uplink.sentBytes += bytes.length
        queueMicrotask(taken)
      }
      return stream
    }

    const { clock, timers: unrefTimers, random } = world
    const problems = []
    const dialled = new Set()
    const connect = (address) => {
      const stream = throttled(network.connect(address))
      dialled.add(stream)
      return stream
    }
    const peers = new Peers({
      world: { clock, unrefTimers, random, connect },
      identity: { clusterId: 'c'.repeat(32), nodeId: member.id, incarnation: '1' },
      address: member.address,
      credentials: { secret: 'the secret of the cluster' },
      written: () => 0,
      onProblem: (_peer, { code }) => problems.push(code),
    })
    const service = peers.service()
    const { host, port } = addressOf(member)
    network.listen(host, port, (stream) => {
      const connection = new Connection(throttled(stream), service.protocol, {}, undefined, {
        clock,
        unrefTimers,
      })
      connection.start(service.accept(connection))
    })

    const wal = await WriteAheadLog.open(world, 'log', { segmentBytes: 8 * 2 ** 20 })
    const { codec, createLog } = CONSENSUS_PROTOCOLS.raft
    const firstMembers = { voters: members, outgoing: [], learners: [] }
    const group = async (stream) =>
      Replica.open({
        world,
        wal,
        stream,
        snapshots: await SnapshotStore.open(world, stream),
        createLog: (recovered) =>
          createLog({ id: member.id, incarnation: random.uint32(), firstMembers }, recovered),
        machine: new IndexMachine(),
        output: undefined,
        peers: networkPeers(peers, codec),
      })
    return {
      member,
      peers,
      uplink,
      problems,
      dialled,
      large: await group('large'),
      small: await group('small'),
    }
  }

  const nodes = await settled(Promise.all(members.map(open)))
  await pass(4_000)
  for (const name of ['large', 'small']) await settled(nodes[0][name].transfer(members[0].id))
  await pass(1_000)
  for (const { problems, uplink } of nodes) {
    problems.length = 0
    uplink.sentBytes = 0
  }

  /** The open connections that one node has made to another, oldest first. */
  const connections = (from, to) =>
    network.links.filter(
      ({ client, closed }) => !closed && from.dialled.has(client) && client.remoteAddress === to.member.id,
    )
  return { time, network, nodes, connections, until, settled, pass }
}
