import type { Random } from '../../../../platform/base/index.ts'
import { ByteWriter } from '../../../../platform/bytes/index.ts'
import {
  type ConnectRequest,
  PASSWORD_BYTES,
  type Zxid,
  zxidAfter,
  zxidFromBigint,
} from '../../../../protocols/zookeeper/index.ts'
import type { NodeChange } from '../../../../protocols/zookeeper/internal.ts'
import { readOnlySession, type Session, Watches } from '../../../../protocols/zookeeper/internal.ts'
import { CommandBatch } from '../commands.ts'
import { CoordinationMachine } from '../machine.ts'
import type { CoordinationOutput, SessionRefusal, WriteRefusal } from '../output.ts'
import { Logins, UnprovedSessions } from './authentication.ts'
import { CloseQueue } from './close-queue.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { ServerFacts } from './ensemble.ts'
import { Events } from './events.ts'
import { answerWord, type ServerMode, type ServerReport } from './four-letter-words.ts'
import { Joining } from './joining.ts'
import type { LogAccess } from './log-access.ts'
import { type ResolvedServerOptions, SESSION_TICKS } from './options.ts'
import { Outstanding } from './outstanding.ts'
import { Proposer } from './proposer.ts'
import { Reaper } from './reaper.ts'
import { ServerStatistics } from './server-statistics.ts'
import { readReport, SERVING_LEASE_MS, ServingLease, type ServingLeaseOwner } from './serving-lease.ts'
import { endedAtOnce, SessionExpiry } from './session-expiry.ts'
import type { SessionOwner } from './session-owner.ts'

const UTF8_BYTES_MAX = 3
/** Time after the start in which a server is still connecting to its peers, and does not count as partitioned. */
const STARTUP_GRACE_MS = 3_000

/**
 * The state that all connections of one server share: the machine, the watches, the proposer, and the connection of
 * each session. It routes the effects of applied entries to the connections that wait for them.
 */
export class Coordinator implements CoordinationOutput, ServingLeaseOwner {
  readonly machine: CoordinationMachine
  readonly events: Events
  readonly closeQueue: CloseQueue
  readonly watches: Watches<SessionOwner>
  readonly statistics: ServerStatistics = new ServerStatistics()
  /** Replaced when the users change. */
  options: ResolvedServerOptions
  readonly outstanding: Outstanding = new Outstanding()
  readonly logins: Logins
  readonly unproved: UnprovedSessions
  readonly proposer: Proposer
  /** Scratch buffer for data that is copied within one call. */
  readonly scratch: ByteWriter = new ByteWriter(256)
  /** Number of entries that this version could not fully apply because a newer one wrote them, by reason. */
  readonly ignoredEntries: Map<string, number> = new Map()
  /**
   * End of the serving lease. Later requests are not answered, because the cluster may have moved on without this
   * server.
   */
  servesUntilMs: number = Number.POSITIVE_INFINITY
  /** Set by the server that runs this coordinator. */
  facts: ServerFacts = {}
  /** Called with the client's address for each refused login. */
  loginRefused: (client: string, reason: string) => void = () => undefined
  /** Called when the server closes a connection for a reason that the protocol cannot tell the client. */
  connectionRefused: (client: string, reason: string) => void = () => undefined
  readonly soon: CoordinatorWorld['soon']
  readonly sha1: CoordinatorWorld['sha1']
  readonly verifyPassword: CoordinatorWorld['verifyPassword']
  readonly #world: CoordinatorWorld
  readonly #log: LogAccess
  readonly #random: Random
  readonly #version: string
  readonly #expiry: SessionExpiry
  readonly #reaper: Reaper
  /** Undefined on a standalone server. */
  #servingLease: ServingLease | undefined
  /** The epoch in which this server leads, if it does. */
  #leaderEpoch: number | undefined
  readonly #owners = new Map<Session, SessionOwner>()
  readonly #startedMs: number
  /** Read-only connections, accepted while this server is partitioned. */
  readonly #readers = new Set<SessionOwner>()
  readonly #joining: Joining

  constructor(world: CoordinatorWorld, log: LogAccess, options: ResolvedServerOptions, version: string) {
    this.options = options
    this.machine = new CoordinationMachine(world.random.split('paths').uint32())
    this.logins = new Logins(world.clock, options)
    this.unproved = new UnprovedSessions(world.clock)
    this.proposer = new Proposer(log, world)
    this.events = new Events(world)
    this.closeQueue = new CloseQueue(world.soon)
    this.watches = new Watches(this.events)
    this.soon = world.soon
    this.sha1 = world.sha1
    this.verifyPassword = world.verifyPassword
    this.#world = world
    this.#startedMs = this.nowMs()
    this.#log = log
    this.#random = world.random.split('coordination')
    this.#version = version
    this.#joining = new Joining(this.#random)
    this.#expiry = new SessionExpiry(world, options.tickMs, (sessions) => this.#expire(sessions))
    this.#reaper = new Reaper(world, options.reapIntervalMs, this.machine, (path) => {
      if (!this.proposer.isHeldBack) this.proposer.batch(undefined, path.length * UTF8_BYTES_MAX).reap(path)
    })
  }

  /** Starts serving. `isAlone` is true for a standalone server. */
  start(isAlone: boolean): void {
    if (isAlone) {
      this.leadershipChanged(this.#log.leaderEpoch)
    } else {
      this.#servingLease = new ServingLease(this.#world, this.#log, this.#joining.server, this)
      this.#servingLease.start()
    }
  }

  /** Ends all sessions, which releases their locks and ephemeral nodes. Safe only if their clients have ended. */
  endSessions(): void {
    const stored = [...this.machine.sessions()]
    if (stored.length > 0) this.#expire(stored)
  }

  stop(): void {
    this.#servingLease?.stop()
    this.#expiry.stop()
    this.#reaper.stop()
    this.proposer.stop()
    this.events.stop()
  }

  nowMs(): number {
    return this.#world.clock.monotonicMs()
  }

  // Leadership.

  /** Only the leader expires sessions. A new leader grants each session a full timeout. */
  leadershipChanged(leaderEpoch: number | undefined): void {
    if (leaderEpoch === this.#leaderEpoch) return
    this.#leaderEpoch = leaderEpoch
    this.#expiry.stop()
    this.#reaper.stop()
    if (leaderEpoch === undefined) return
    // A follower may keep serving clients for the length of its lease.
    this.#expiry.start(this.machine.sessions(), this.#servingLease ? SERVING_LEASE_MS : 0)
    this.#reaper.start()
  }

  leaseRenewed(untilMs: number): void {
    this.servesUntilMs = untilMs
    for (const reader of this.#readers) reader.dismiss()
  }

  get isServing(): boolean {
    return this.nowMs() <= this.servesUntilMs
  }

  connectedSessions(): Iterable<Session> {
    return this.#owners.keys()
  }

  leaseExpired(): void {
    for (const owner of [...this.#owners.values()]) owner.dismiss()
    this.#joining.dismissAll()
    this.unproved.clear()
    this.proposer.stop()
  }

  /** Handles a member's session report on the leader. */
  reported(data: Uint8Array): void {
    const { server, sessionIds } = readReport(data)
    this.#expiry.reported(
      server,
      sessionIds.flatMap((id) => this.machine.session(id) ?? []),
    )
  }

  /**
   * Closes all connections after a peer's snapshot has replaced the state, because their watches may have missed
   * events.
   */
  replaced(): void {
    this.leaseExpired()
    for (const reader of this.#readers) reader.dismiss()
    this.#owners.clear()
    this.#servingLease?.replaced((id) => this.machine.session(id))
  }

  #expire(sessions: readonly Session[]): void {
    const batch = new CommandBatch()
    for (const session of endedAtOnce(sessions)) batch.expire(session, session.lastIndex)
    if (this.#leaderEpoch !== undefined) this.#log.proposeAsLeader(this.#leaderEpoch, batch.take())
  }

  isAhead(lastZxidSeen: bigint): boolean {
    return zxidAfter(zxidFromBigint(lastZxidSeen), this.machine.zxid)
  }

  report(): ServerReport {
    return {
      version: this.#version,
      mode: this.#mode,
      statistics: this.statistics,
      outstanding: this.outstanding.count,
      zxid: this.machine.zxid,
      // ZooKeeper counts its root twice.
      nodeCount: this.machine.tree.size + 1,
      ephemeralCount: [...this.machine.sessions()].reduce((sum, { ephemerals }) => sum + ephemerals.size, 0),
      sessionCount: this.machine.sessionCount,
      members: this.facts.members?.() ?? [],
      disk: this.facts.disk?.(),
      watchCount: this.watches.count,
      treeBytes: this.machine.tree.bytes,
      ignoredEntries: this.ignoredEntries,
      clients: [...this.#owners.values()].map((owner) => owner.describe()),
    }
  }

  answerWord(word: string): string {
    const { options, watches } = this
    if (!options.fourLetterWords.some((allowed) => allowed === word || allowed === '*')) {
      this.statistics.refuse('word')
      return `${word} is not executed because it is not in the whitelist.\n`
    }
    return answerWord(
      word,
      () => this.report(),
      () => ({
        options,
        watches,
        members: this.facts.members?.() ?? [],
        owners: this.#owners.values(),
        sessions: this.machine.sessions(),
      }),
    )
  }

  get #mode(): ServerMode {
    if (!this.#servingLease) return 'standalone'
    if (!this.isServing) return 'read-only'
    return this.#leaderEpoch === undefined ? 'follower' : 'leader'
  }

  // Connections.

  connectionOpened(): void {
    this.statistics.connections++
  }

  connectionClosed(connection: SessionOwner): void {
    this.statistics.connections--
    this.outstanding.forget(connection)
    this.watches.remove(connection)
    this.events.forget(connection)
    this.#readers.delete(connection)
    const { session } = connection
    if (session) this.closeQueue.finished(session)
    if (session && this.#owners.get(session) === connection) this.#owners.delete(session)
  }

  /**
   * Replaces the users. A connection keeps its identities for life, so those of a user who was removed, or is no longer a
   * superuser, are closed.
   */
  setUsers({ requireAuth, superUsers }: Pick<ResolvedServerOptions, 'requireAuth' | 'superUsers'>): void {
    const nameOf = (user: string): string => user.split(':', 1)[0]!
    const remaining = new Set(requireAuth.map(nameOf))
    const revoked = new Set([
      ...this.options.requireAuth.map(nameOf).filter((name) => !remaining.has(name)),
      ...this.options.superUsers.filter((name) => !superUsers.includes(name)),
    ])
    this.options = { ...this.options, requireAuth, superUsers }

    for (const owner of [...this.#owners.values(), ...this.#readers])
      if (owner.identities.some(({ scheme, id }) => scheme === 'digest' && revoked.has(nameOf(id))))
        owner.dismiss()
  }

  /** True if no new session is accepted. Existing sessions can still be resumed. */
  get isFull(): boolean {
    return this.machine.sessionCount + this.#joining.size >= this.options.maxSessions
  }

  /** True if writes that can grow the tree are rejected, before they enter the log. */
  get isTreeFull(): boolean {
    return this.machine.tree.bytes >= this.options.maxTreeBytes
  }

  /** Enforces `maxAllWatchBytes` by closing the connections with the largest watch sets. */
  boundWatches(): void {
    const { maxAllWatchBytes } = this.options
    while (this.watches.bytes > maxAllWatchBytes)
      this.watches
        .largestWatcher()!
        .exceededWatchLimit(`the watches of all connections exceed maxAllWatchBytes, ${maxAllWatchBytes}`)
  }

  touch(session: Session): void {
    if (this.#leaderEpoch === undefined) this.#servingLease?.touch(session)
    else this.#expiry.touch(session)
  }

  /**
   * Returns the session for a read-only connection to a partitioned server: the client's own, or a local one. Returns
   * undefined if the client does not accept read-only mode or has seen a later zxid.
   */
  admitReader(connection: SessionOwner, request: ConnectRequest): Session | undefined {
    const isCutOff = this.nowMs() - this.#startedMs >= STARTUP_GRACE_MS
    if (!isCutOff || request.readOnly !== true || this.isAhead(request.lastZxidSeen)) return undefined
    const session =
      request.sessionId === 0n
        ? readOnlySession(this.#newSessionId(), this.#newPassword(), this.#grantedMs(request.timeoutMs))
        : this.machine.session(request.sessionId)
    if (request.sessionId !== 0n && !session?.hasPassword(passwordShown(request.password))) return undefined
    this.#readers.add(connection)
    return session
  }

  /** Proposes to open or resume a session. Ends in `attach` or `denySession`. */
  join(connection: SessionOwner, request: ConnectRequest): void {
    const isNew = request.sessionId === 0n
    const resumed = isNew ? undefined : this.machine.session(request.sessionId)
    if (resumed && this.unproved.isOverdue(resumed)) {
      connection.denySession()
      return
    }

    const sessionId = isNew ? this.#newSessionId() : request.sessionId
    const ticket = this.#joining.add(connection, sessionId)
    const failed = (reason: string): void => {
      this.#joining.take(ticket, sessionId)
      connection.proposalFailed(reason)
    }
    const batch = this.proposer.batch({
      nextNumber: 0,
      awaits: () => this.#joining.has(ticket),
      proposalRefused: () => failed('it was refused'),
      proposalFailed: failed,
    })
    const timeoutMs = this.#grantedMs(request.timeoutMs)
    if (isNew) batch.connect({ sessionId, password: this.#newPassword(), timeoutMs, ticket })
    else batch.resume({ sessionId, password: passwordShown(request.password), timeoutMs, ticket })
  }

  #grantedMs(askedMs: number): number {
    const { tickMs } = this.options
    return Math.min(Math.max(askedMs, tickMs * SESSION_TICKS.MIN), tickMs * SESSION_TICKS.MAX)
  }

  /** Random, never 0, and positive as clients print it. */
  #newSessionId(): bigint {
    return (BigInt(this.#random.uint32() & 0x7fff_ffff) << 32n) | BigInt(this.#random.uint32() || 1)
  }

  #newPassword(): Uint8Array {
    const writer = new ByteWriter(PASSWORD_BYTES)
    for (let i = 0; i < PASSWORD_BYTES / 4; i++) writer.uint32(this.#random.uint32())
    return writer.take()
  }

  // Effects of applied entries.

  changed(change: NodeChange): void {
    this.watches.changed(change)
  }

  /** Passes the result of an applied write to its connection. Every server applies the write, but at most one has that connection. */
  replied(
    session: Session,
    generation: number,
    number: number,
    zxid: Zxid,
    error: number,
    body: Uint8Array,
  ): void {
    const owner = this.#owners.get(session)
    this.events.wrote(owner)
    if (owner?.generation === generation) owner.replied(number, zxid, error, body)
  }

  refused(sessionId: bigint, generation: number, _number: number, _reason: WriteRefusal): void {
    const session = this.machine.session(sessionId)
    const owner = session && this.#owners.get(session)
    if (owner?.generation === generation) owner.dismiss()
  }

  sessionOpened(session: Session, ticket: number): void {
    this.#expiry.joined(Joining.serverOf(ticket), session)
    this.#settleJoin(session, ticket)
  }

  sessionResumed(session: Session, ticket: number): void {
    this.#expiry.joined(Joining.serverOf(ticket), session)
    const former = this.#owners.get(session)
    this.#owners.delete(session)
    former?.dismiss()
    this.#settleJoin(session, ticket)
  }

  sessionIdentified(session: Session): void {
    this.unproved.proved(session)
  }

  sessionRefused(sessionId: bigint, ticket: number, _reason: SessionRefusal): void {
    this.#joining.take(ticket, sessionId)?.denySession()
  }

  sessionClosed(session: Session): void {
    this.events.wrote(undefined)
    this.closeQueue.finished(session)
    this.#expiry.forget(session)
    this.#servingLease?.forget(session)
    const owner = this.#owners.get(session)
    this.#owners.delete(session)
    owner?.dismiss()
  }

  ignored(reason: string): void {
    this.ignoredEntries.set(reason, (this.ignoredEntries.get(reason) ?? 0) + 1)
  }

  #settleJoin(session: Session, ticket: number): void {
    const connection = this.#joining.take(ticket, session.id)
    connection?.attach(session)
    // A connection that was closed meanwhile does not attach the session.
    if (connection?.session === session) this.#owners.set(session, connection)
  }
}

/** A password of the wrong length becomes all zeros, which matches no session. */
function passwordShown(password: Uint8Array | null): Uint8Array {
  const shown = new Uint8Array(PASSWORD_BYTES)
  if (password?.length === PASSWORD_BYTES) shown.set(password)
  return shown
}
