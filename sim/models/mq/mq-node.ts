import { type Outcome, unreachable } from '../../../src/platform/base/index.ts'
import { type FieldTable, type FieldValue, mqError } from '../../../src/protocols/amqp/index.ts'
import type { Raft, RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import { type EntryLog, LeaderLease } from '../../../src/server/broker/core/index.ts'
import type { Host, ModelNode } from '../../simulator/index.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'
import type { LogNode } from '../replicated-log/log-node.ts'
import { OwnRequests } from '../replicated-log/own-requests.ts'
import { BrokerLogMachine } from './broker-log-machine.ts'
import type { Ledger } from './ledger.ts'
import { ModelConsumer } from './model-consumer.ts'
import { DEAD_LETTERS, ModelPublisher } from './model-publisher.ts'
import type { MqOperation, MqSettings, MqTypes } from './mq-types.ts'

type BrokerLog = LogNode<RaftMessage, Raft>

interface Asked {
  readonly request: number
  readonly operation: Exclude<MqOperation, { readonly f: 'transfer' }>
}

/** The clients of the serving node, for one epoch. */
interface Serving {
  readonly epoch: number
  readonly publisher: ModelPublisher
  readonly consumer: ModelConsumer
}

/**
 * A broker on a replicated log, with one publisher and one consumer. The leader serves, and checks its lease before
 * each tick so that no other node delivers the same messages. When it loses leadership or a proposal fails, it
 * disconnects its clients and restarts from the applied state.
 */
export class MqNode implements ModelNode<MqTypes>, EntryLog {
  readonly maxEntryBytes: number
  waitingBytes = 0
  readonly site: BrokerLogMachine
  readonly #host: Host<MqTypes>
  readonly #ledger: Ledger
  readonly #queueArgs: FieldTable
  readonly #isTransactional: boolean
  readonly #log: BrokerLog
  readonly #own = new OwnRequests()
  /** Client requests that wait for a valid lease. */
  readonly #inbox: Asked[] = []
  #lease: LeaderLease | undefined
  #serving: Serving | undefined
  /** True if a change that this broker relies on was not committed. */
  #hasFailed = false
  /** The log end when this node last stopped serving. Entries up to it may still commit in the same epoch. */
  #left = { epoch: 0, index: 0 }
  /** True while the log rejects proposals. The next tick tries again. */
  #isWaiting = false

  constructor(
    host: Host<MqTypes>,
    { maxEntryBytes, isQuorum, isTransactional }: MqSettings,
    ledger: Ledger,
    startLog: (host: Host<RaftTypes>, machine: LogMachine) => BrokerLog,
  ) {
    this.#host = host
    this.#ledger = ledger
    this.maxEntryBytes = maxEntryBytes
    this.#isTransactional = isTransactional
    this.site = new BrokerLogMachine(this, host.seed)
    const args: [string, FieldValue][] = [
      ['x-dead-letter-exchange', ''],
      ['x-dead-letter-routing-key', DEAD_LETTERS],
    ]
    this.#queueArgs = new Map(isQuorum ? [...args, ['x-queue-type', 'quorum']] : args)
    this.#log = startLog(this.#own.hostOfLog(host), this.site)
  }

  get appliedIndex(): number {
    return this.#log.appliedIndex
  }

  tick(): void {
    this.#isWaiting = false
    this.#log.tick()
    this.#process()
  }

  receive(from: number, message: MqTypes['message']): void {
    this.#log.receive(from, message)
    this.#process()
  }

  written(write: number): void {
    this.#log.written(write)
    this.#process()
  }

  unreachable(peer: number): void {
    this.#log.unreachable(peer)
    this.#process()
  }

  request(request: number, operation: MqOperation): void {
    if (operation.f === 'transfer') this.#log.request(request, operation)
    else if (this.#serving === undefined) this.#host.answer(request, 'not-executed')
    else this.#inbox.push({ request, operation })
    this.#process()
  }

  propose(entry: Uint8Array, ended: Parameters<EntryLog['propose']>[1]): void {
    this.waitingBytes += entry.length
    const request = this.#own.add((outcome) => {
      this.waitingBytes -= entry.length
      if (outcome === 'executed') ended()
      else {
        this.#hasFailed = true
        ended(mqError('MQ_INTERNAL_ERROR', 'the log did not take it', { outcome }))
      }
    })
    this.#log.propose(request, entry)
  }

  #handle({ request, operation }: Asked): void {
    const { publisher, consumer } = this.#serving!
    switch (operation.f) {
      case 'publish':
        publisher.publish(request, `${operation.number} `.padEnd(operation.bytes, '.'))
        break
      case 'take':
        consumer.take(request, operation.count, operation.settling)
        break
      case 'reconnect':
        this.#reconnect()
        this.#host.answer(request, 'executed')
        break
      case 'drain':
        this.#reconnect()
        this.#serving!.consumer.drain(request)
        break
      default:
        unreachable(operation)
    }
  }

  /** Works until the node is idle or has to wait for the log. */
  #process(): void {
    for (;;) {
      this.#own.poll()
      const { id, leader, term: epoch } = this.#log.log.view
      const isLeader = leader === id
      if (this.#serving && (!isLeader || this.#hasFailed || this.#serving.epoch !== epoch))
        this.#stopServing()
      if (!isLeader || !this.#holdsLease(epoch) || this.#isWaiting || this.#isIdle) return
      if (this.#serving === undefined && this.#left.epoch === epoch && this.appliedIndex < this.#left.index)
        return
      if (this.#serving === undefined) this.#serve(epoch)
      this.#work()
    }
  }

  get #isIdle(): boolean {
    if (this.#serving === undefined || this.site.isDue || this.#inbox.length > 0) return false
    return !this.#serving.publisher.hasInput && !this.#serving.consumer.hasInput
  }

  /** Renews this leader's lease if that is due, and returns whether it is valid. */
  #holdsLease(epoch: number): boolean {
    const nowMs = this.#host.monotonicMs
    if (this.#lease?.epoch !== epoch) this.#lease = new LeaderLease(epoch, nowMs)
    this.#lease.renewIfDue(nowMs, (ended) => {
      const request = this.#own.add((outcome) => {
        // A barrier also succeeds on a follower.
        const { id, leader, term } = this.#log.log.view
        ended(outcome === 'executed' && leader === id && term === epoch)
      })
      this.#log.read(request, '')
      this.#own.poll()
    })
    return this.#lease.isHeld(nowMs)
  }

  #serve(epoch: number): void {
    this.site.broker.serve(this.#host.wallMs)
    this.#serving = this.#open(epoch)
  }

  #work(): void {
    for (const asked of this.#inbox.splice(0)) this.#handle(asked)
    const { publisher, consumer } = this.#serving!
    do {
      this.site.isDue = false
      this.site.broker.tick(this.#host.wallMs)
      publisher.poll()
      consumer.poll()
    } while (this.site.isDue)
  }

  #open(epoch: number): Serving {
    const { broker } = this.site
    const answer = (request: number, outcome: Outcome): void => this.#host.answer(request, outcome)
    return {
      epoch,
      publisher: new ModelPublisher(broker, this.#queueArgs, answer),
      consumer: new ModelConsumer(broker, this.#isTransactional, answer, {
        delivered: (...delivery) => {
          if (this.#host.reaches()) this.#ledger.delivered(...delivery)
        },
        lasts: (number) => {
          if (this.#host.reaches()) this.#ledger.lasts(number)
        },
      }),
    }
  }

  #close({ publisher, consumer }: Serving): void {
    publisher.close()
    consumer.close()
  }

  #reconnect(): void {
    const { epoch } = this.#serving!
    this.#close(this.#serving!)
    this.#serving = this.#open(epoch)
  }

  #stopServing(): void {
    this.#close(this.#serving!)
    this.#serving = undefined
    for (const { request } of this.#inbox.splice(0)) this.#host.answer(request, 'not-executed')
    if (this.#hasFailed) this.#isWaiting = true
    const { term, log } = this.#log.log.view
    this.#left = { epoch: term, index: log.lastIndex }
    this.#hasFailed = false
    this.site.restore(this.site.state)
  }
}
