import { assert } from '../../../src/platform/base/index.ts'
import type {
  Instant,
  LogOptions,
  Member,
  Message,
  NodeId,
  ProposalEnd,
  RequestId,
} from '../../../src/protocols/consensus/index.ts'
import { type Surroundings, TestNode, type TracedProtocol, type Transfer } from './test-node.ts'

/**
 * Runs a scenario: blocks of commands, each followed by `----` and everything that happens, to a blank line. Returns the
 * file as it should read. The commands are the methods of `Scenario`.
 */
export function runScenario(text: string, protocol: TracedProtocol): string {
  const scenario = new Scenario(protocol)
  return text
    .trimEnd()
    .split('\n\n')
    .map((block) => {
      const commands = block.split('\n----')[0]!
      if (!block.includes('\n----')) return block
      return [commands, '----', ...commands.split('\n').flatMap((line) => scenario.run(line))].join('\n')
    })
    .join('\n\n')
    .concat('\n')
}

interface Envelope {
  readonly from: NodeId
  readonly to: NodeId
  readonly text: string
  readonly open: () => void
}

const TICK_MS = 20
const ELECTION_TIMEOUT_MS = 500
/** Multi-Paxos writes its log at ticks. */
const BATCHED_WRITE = / writes \d/
const UNTIL_MS_MAX = 10_000
const PERIODIC =
  / (NOTIFICATION|PING|PONG|Heartbeat|HeartbeatAck) |ignores it: (not from the leader|another epoch)/

class Scenario {
  readonly #protocol: TracedProtocol
  readonly #nodes = new Map<NodeId, TestNode>()
  readonly #clocks = new Map<NodeId, number>()
  readonly #slowDisks = new Set<NodeId>()
  readonly #cuts = new Set<string>()
  #lost: string | undefined
  #options: LogOptions = {}
  /** Nodes that have had contact with a leader since the last `timeout`, or may have had before a crash. */
  readonly #inLease = new Set<NodeId>()
  #envelopes: Envelope[] = []
  #lines: string[] = []
  #requests = 0

  constructor(protocol: TracedProtocol) {
    this.#protocol = protocol
  }

  run(line: string): string[] {
    const [command = '', ...args] = line.split(' ')
    if (line.startsWith('#')) return []
    const method = this.#commands[command]
    assert(method, `a scenario has no command ${command}`)
    method(args as NodeId[])
    this.#write()
    return this.#lines.splice(0)
  }

  readonly #commands: Readonly<Record<string, (args: readonly NodeId[]) => void>> = {
    /** `group n1 n2 n3 preVote=false`: a new group. */
    group: (args) => {
      const ids = args.filter((arg) => !arg.includes('='))
      const options = args.filter((arg) => arg.includes('=')).map((arg) => arg.split('='))
      this.#options = Object.fromEntries(options.map(([name, value]) => [name, JSON.parse(value!)]))
      for (const id of ids) this.#add(id, ids)
    },
    /** A node that is not a member of anything yet. */
    join: ([id]) => this.#add(id!, []),
    /** Elects the node, leaving its first AppendEntries in flight. Traces only the election result. */
    elect: ([id]) => {
      const before = this.#lines.length
      const isLeader = (): boolean => this.#node(id!).log!.status().role === 'leader'
      for (let i = 0; i < 5 && !isLeader(); i++) {
        this.#commands['timeout']!([id!])
        this.#settle(isLeader)
      }
      this.#traceOnly(before, /becomes leader/)
    },
    /** The same, with all messages delivered. */
    leader: ([id]) => {
      this.#commands['elect']!([id!])
      const before = this.#lines.length
      this.#settle()
      this.#traceOnly(before, /becomes leader/)
    },
    /** Advances time until the node's election timer expires. */
    timeout: ([id]) => {
      for (const other of this.#inLease) if (other !== id) this.#pass(other, ELECTION_TIMEOUT_MS)
      this.#inLease.clear()
      const before = this.#lines.length
      const hasActed = (): boolean => this.#lines.slice(before).some((line) => !BATCHED_WRITE.test(line))
      for (let i = 0; i < 100 && !hasActed(); i++) this.#pass(id!, TICK_MS)
      this.#write()
    },
    /** `tick n1 100`: time passes for one node. */
    tick: ([id, ms]) => this.#pass(id!, Number(ms)),
    /** The node is stopped for so long. It finds out with whatever comes next. */
    stall: ([id, ms]) => void this.#clocks.set(id!, this.#clocks.get(id!)! + Number(ms)),
    /** `live 1000`: advances time on all nodes and delivers everything. Traces no messages. */
    live: ([ms]) => {
      const before = this.#lines.length
      for (let passed = 0; passed < Number(ms); passed += TICK_MS) {
        for (const id of this.#nodes.keys()) {
          this.#pass(id, TICK_MS)
          this.#write()
        }
        this.#settle()
      }
      this.#traceOnly(before, /^ +n\d+ (?!writes|ignores)/)
    },
    /** `until n3 becomes leader`: like `live`, up to the step whose trace has these words. Traces no periodic messages. */
    until: (words) => {
      const before = this.#lines.length
      const hasHappened = (): boolean =>
        this.#lines.slice(before).some((line) => line.includes(words.join(' ')))
      this.#settle(hasHappened)
      for (let passed = 0; !hasHappened(); passed += TICK_MS) {
        assert(passed < UNTIL_MS_MAX, `never happened: ${words.join(' ')}`)
        for (const id of this.#nodes.keys()) this.#pass(id, TICK_MS)
        this.#settle(hasHappened)
      }
      this.#lines.push(...this.#lines.splice(before).filter((line) => !PERIODIC.test(line)))
    },
    /** `quietly deliver`: runs the command and traces only the changes of roles. */
    quietly: ([command, ...args]) => {
      const before = this.#lines.length
      this.#commands[command!]!(args)
      this.#write()
      this.#traceOnly(before, /becomes leader|steps down/)
    },
    /**
     * Delivers all messages and completes all writes, until none is left. `deliver n1 n2`: only those now in flight on
     * that link.
     */
    deliver: ([from, to]) => {
      if (from === undefined) this.#settle()
      else for (const envelope of this.#take(from, to)) this.#deliver(envelope)
    },
    drop: ([from, to]) => {
      for (const envelope of this.#take(from!, to))
        this.#lines.push(`${envelope.from} -x ${envelope.to} ${envelope.text}`)
    },
    /** `overtake n1 n2`: delivers only the newest message on that link. */
    overtake: ([from, to]) => {
      const envelopes = this.#take(from!, to)
      this.#envelopes.push(...envelopes.slice(0, -1))
      this.#deliver(envelopes.at(-1)!)
    },
    /** `repeat n1 n2`: delivers the messages on that link, and keeps them in flight. */
    repeat: ([from, to]) => {
      const envelopes = this.#take(from!, to)
      this.#envelopes.push(...envelopes)
      for (const envelope of envelopes) this.#deliver(envelope)
    },
    /** `cut n1 n2`: nothing gets from one to the other; `cut n1`: nothing to or from it. */
    cut: ([from, to]) => {
      for (const id of to ? [to] : this.#nodes.keys()) this.#cuts.add(`${from} ${id}`)
      if (!to) for (const id of this.#nodes.keys()) this.#cuts.add(`${id} ${from}`)
    },
    /** `lose 3@2=b`: nothing arrives that has these words in it. */
    lose: (words) => {
      this.#lost = words.join(' ')
    },
    heal: () => {
      this.#cuts.clear()
      this.#lost = undefined
    },
    /** The connection between two breaks, and both notice. */
    break: ([one, other]) => {
      this.#node(one!).step({ type: 'unreachable', peer: other! })
      this.#node(other!).step({ type: 'unreachable', peer: one! })
    },
    /** The disk of a node does nothing until `disk` or `fast`. */
    slow: ([id]) => void this.#slowDisks.add(id!),
    fast: ([id]) => void this.#slowDisks.delete(id!),
    /** `disk n1 2`: its next two writes or reads are done. */
    disk: ([id, count]) => {
      for (let i = 0; i < Number(count ?? 1) && this.#node(id!).chores.length > 0; i++) {
        this.#lines.push(`${id} has written`)
        this.#node(id!).work()
      }
    },
    crash: ([id]) => {
      this.#node(id!).crash()
      this.#envelopes = this.#envelopes.filter(({ from }) => from !== id)
    },
    start: ([id]) => {
      this.#node(id!).start()
      this.#inLease.add(id!)
      this.#pass(id!, TICK_MS)
    },
    propose: ([id, ...texts]) => {
      for (const text of texts)
        this.#node(id!).step({
          type: 'propose',
          id: this.#nextRequest(),
          now: this.#now(id!),
          data: new TextEncoder().encode(text),
        })
    },
    read: ([id]) => this.#node(id!).step({ type: 'read', id: this.#nextRequest(), now: this.#now(id!) }),
    /** `change n1 n1 n2 learn n4`: the new members, asked of n1. */
    change: ([id, ...args]) => {
      const learn = (args as string[]).indexOf('learn')
      const voters = membersOf(learn < 0 ? args : args.slice(0, learn))
      const learners = membersOf(learn < 0 ? [] : args.slice(learn + 1))
      this.#node(id!).step({
        type: 'change-members',
        id: this.#nextRequest(),
        now: this.#now(id!),
        voters,
        learners,
      })
    },
    transfer: ([id, to]) => this.#node(id!).step({ type: 'transfer', to: to!, now: this.#now(id!) }),
    /** `send n4 n1 VoteGranted term=1`: a message that n4 would not send by itself. */
    send: ([from, to, type, ...fields]) => {
      const values = (fields as string[]).map((field) => field.split('='))
      const message = {
        type,
        ...Object.fromEntries(values.map(([name, value]) => [name, JSON.parse(value!)])),
      }
      this.#surroundings.send(from!, to!, message as unknown as Message)
    },
    /** Takes a snapshot of the applied entries and compacts the log. */
    snapshot: ([id]) => this.#node(id!).compact(),
    /** `status n1 n2`, or of all. */
    status: (ids) => {
      for (const id of ids.length > 0 ? ids : this.#nodes.keys()) this.#lines.push(this.#shownStatus(id))
    },
    /** `expect n1 leader of 2, has a b`: what `status` says must begin like this. */
    expect: ([id, ...words]) => {
      const status = this.#shownStatus(id!)
      assert(
        status.startsWith(`${id} ${words.join(' ')}`),
        `expected: ${id} ${words.join(' ')}; it is: ${status}`,
      )
    },
  }

  #add(id: NodeId, voters: readonly NodeId[]): void {
    const firstMembers = { voters: membersOf(voters), outgoing: [], learners: [] }
    const node = new TestNode(
      { protocol: this.#protocol, id, firstMembers, options: this.#options },
      this.#surroundings,
    )
    this.#nodes.set(id, node)
    this.#clocks.set(id, 0)
    node.start()
    this.#pass(id, TICK_MS)
    this.#lines = []
  }

  readonly #surroundings: Surroundings = {
    send: (from, to, message) =>
      this.#post(from, to, this.#protocol.shownMessage(message), () => this.#receive(from, to, message)),
    sendSnapshot: (from, to, transfer) =>
      this.#post(from, to, `snapshot to ${transfer.snapshot.index}`, () =>
        this.#transfer(from, to, transfer),
      ),
    ended: (node, id, end) => this.#trace(node, shownEnd(id, end)),
    readable: (node, id, index) => {
      if (index !== undefined) this.#trace(node, `serves read ${id} from ${index}`)
    },
    trace: (node, event) => this.#trace(node, event),
  }

  #post(from: NodeId, to: NodeId, text: string, open: () => void): void {
    this.#envelopes.push({ from, to, text, open })
  }

  #receive(from: NodeId, to: NodeId, message: Message): void {
    this.#node(to).step({ type: 'message', from, now: this.#now(to), message })
  }

  #transfer(from: NodeId, to: NodeId, transfer: Transfer): void {
    this.#node(to).snapshotArrived(from, this.#now(to), transfer)
    this.#node(from).step({ type: 'snapshot-sent', to })
  }

  #settle(isEnough = () => false): void {
    this.#write()
    while (this.#envelopes.length > 0 && !isEnough()) this.#deliver(this.#envelopes.shift()!)
  }

  #traceOnly(from: number, what: RegExp): void {
    const told = this.#lines.splice(from).filter((line) => what.test(line))
    this.#lines.push(...told.map((line) => line.trim()))
  }

  /** A disk that is not slow is done before anything else happens. */
  #write(): void {
    for (const [id, node] of this.#nodes)
      while (node.chores.length > 0 && !this.#slowDisks.has(id)) node.work()
  }

  #deliver({ from, to, text, open }: Envelope): void {
    const isWordLost = this.#lost !== undefined && text.includes(this.#lost)
    const isLost = isWordLost || this.#cuts.has(`${from} ${to}`) || !this.#nodes.get(to)?.log
    this.#lines.push(`${from} ${isLost ? '-x' : '->'} ${to} ${text}`)
    if (isLost) {
      // The sender of a snapshot notices a failed transfer.
      if (text.startsWith('snapshot')) this.#node(from).step({ type: 'snapshot-sent', to })
      return
    }
    if (/^(AppendEntries|Accept|Heartbeat) /.test(text)) this.#inLease.add(to)
    open()
    this.#write()
  }

  #take(from: NodeId, to: NodeId | undefined): Envelope[] {
    const isMeant = (envelope: Envelope): boolean =>
      envelope.from === from && (to === undefined || envelope.to === to)
    const taken = this.#envelopes.filter(isMeant)
    this.#envelopes = this.#envelopes.filter((envelope) => !isMeant(envelope))
    return taken
  }

  #pass(id: NodeId, ms: number): void {
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      this.#clocks.set(id, this.#clocks.get(id)! + Math.min(TICK_MS, ms - passed))
      this.#node(id).step({ type: 'tick', now: this.#now(id) })
    }
  }

  #trace(id: NodeId, event: string): void {
    this.#lines.push(`  ${id} ${event}`)
  }

  #now(id: NodeId): Instant {
    return { monotonicMs: this.#clocks.get(id)!, wallMs: this.#clocks.get(id)! }
  }

  #node(id: NodeId): TestNode {
    const node = this.#nodes.get(id)
    assert(node, `there is no node ${id}`)
    return node
  }

  #nextRequest(): RequestId {
    return ++this.#requests as RequestId
  }

  #shownStatus(id: NodeId): string {
    const { log, state } = this.#node(id)
    if (!log) return `${id} is down`
    const { role, epoch, lastIndex, commitIndex } = log.status()
    return `${id} ${role} in ${epoch}, has ${state.join(' ') || 'nothing'}, committed ${commitIndex} of ${lastIndex}`
  }
}

function membersOf(ids: readonly NodeId[]): Member[] {
  return ids.map((id) => ({ id, address: `${id}:1` }))
}

function shownEnd(id: RequestId, end: ProposalEnd): string {
  return end.type === 'committed'
    ? `proposal ${id} is entry ${end.index}`
    : `proposal ${id} ${end.type}: ${end.reason}`
}
