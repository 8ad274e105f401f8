import { EventEmitter, once } from 'node:events'
import { onTestFinished } from 'vitest'
import type { FenbuError } from '../../../src/platform/base/index.ts'
import {
  formatAddress,
  Listener,
  type ListenerOptions,
  nodeDialWorld,
  nodeRandom,
} from '../../../src/platform/host/index.ts'
import type { Member, NodeId } from '../../../src/protocols/consensus/index.ts'
import {
  type PeerCredentials,
  type PeerGroup,
  type PeerOptions,
  Peers,
} from '../../../src/server/cluster/peers/index.ts'

export const CLUSTER_ID = '0123456789abcdef0123456789abcdef'

export interface PeerNodeOptions {
  readonly clusterId?: string
  readonly incarnation?: string
  readonly credentials?: PeerCredentials
  readonly port?: number
  readonly written?: () => number
  readonly catchUp?: () => Promise<void>
  readonly listener?: Omit<ListenerOptions, 'port' | 'services'>
  readonly peers?: PeerOptions
}

/** A node on loopback that records what it receives. It is closed at the end of the test. */
export class PeerNode {
  readonly peers: Peers
  readonly group: PeerGroup
  readonly listener: Listener
  readonly received: string[] = []
  /** Why peers could not be reached, and what became of connections. */
  readonly problems: FenbuError[]
  readonly events: string[]
  readonly #reached = new EventEmitter()

  private constructor(
    id: string,
    listener: Listener,
    peers: Peers,
    observed: Pick<PeerNode, 'problems' | 'events'>,
  ) {
    this.peers = peers
    this.listener = listener
    this.problems = observed.problems
    this.events = observed.events
    this.group = peers.group('talk', {
      message: (from, payload) => void this.received.push(`${from}: ${text(payload)}`),
      request: (from, payload, answer) => answer(bytes(`${id} answers ${from}: ${text(payload)}`)),
      reachable: (peer) => {
        this.events.push(`reachable ${peer}`)
        this.#reached.emit(peer)
      },
      lost: (peer) => void this.events.push(`lost ${peer}`),
      disconnected: (peer) => void this.received.push(`${peer} disconnected`),
    })
  }

  static async open(id: string, options: PeerNodeOptions = {}): Promise<PeerNode> {
    const { clusterId = CLUSTER_ID, incarnation = `${id}-1`, credentials = {}, written = () => 1 } = options
    const observed = { problems: [] as FenbuError[], events: [] as string[] }
    const peers = new Peers({
      world: { ...nodeDialWorld, random: nodeRandom },
      identity: { clusterId, nodeId: id as NodeId, incarnation },
      credentials,
      // All nodes of these tests know each other, so none connects back to a non-member.
      address: '',
      written,
      ...(options.catchUp && { catchUp: options.catchUp }),
      onProblem: (_peer, reason) => void observed.problems.push(reason),
      onStaleData: (reason) => void observed.events.push(`forgetful: ${reason.code}`),
      options: { pingMs: 50, idleTimeoutMs: 1_000, reconnectMsMax: 50, ...options.peers },
    })
    const { port = 0, listener: limits } = options
    const listener = await Listener.open({ port, services: [peers.service()], ...limits })
    const node = new PeerNode(id, listener, peers, observed)
    onTestFinished(() => node.close())
    return node
  }

  get member(): Member {
    return { id: this.peers.identity.nodeId, address: formatAddress(this.listener.address) }
  }

  /** Resolves when the peer next becomes reachable. */
  async reaches(peer: NodeId): Promise<void> {
    await once(this.#reached, peer)
  }

  async close(): Promise<void> {
    await this.peers.close()
    await this.listener.close({ drainTimeoutMs: 0 })
  }
}

export function bytes(value: string): Uint8Array {
  return new TextEncoder().encode(value)
}

export function text(value: Uint8Array): string {
  return new TextDecoder().decode(value)
}
