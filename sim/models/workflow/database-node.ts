import { unreachable } from '../../../src/platform/base/index.ts'
import {
  expired,
  freePlaces,
  NOT_WAITING,
  nextLimitOf,
  parentToWake,
  placed,
  type Run,
  type Write,
  woken,
} from '../../../src/workflow/core/index.ts'
import type { Host, ModelNode, Run as Simulation } from '../../simulator/index.ts'
import { LIMITS, scriptOf } from './script.ts'
import type { Statement } from './statements.ts'
import { LEASE_MS, type WorkflowTypes } from './workflow-types.ts'

/** The table of runs. It executes a statement however late that arrives, and replies once the rows are durable. */
export class DatabaseNode implements ModelNode<WorkflowTypes> {
  readonly #host: Host<WorkflowTypes>
  readonly #simulation: Pick<Simulation, 'nowMs' | 'saw'>
  /** The rows in memory, whose latest changes may not be durable yet. */
  readonly #runs: Map<string, Run>
  /** The statements that any incarnation has received. A connection delivers no duplicates. */
  readonly #received: WeakSet<Statement>
  #writes = 0
  #lastSeq = 0

  constructor(
    host: Host<WorkflowTypes>,
    simulation: Pick<Simulation, 'nowMs' | 'saw'>,
    durable: ReadonlyMap<string, Run>,
    received: WeakSet<Statement>,
  ) {
    this.#host = host
    this.#simulation = simulation
    this.#runs = new Map(durable)
    this.#received = received
  }

  tick(): void {}

  written(): void {}

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }

  receive(from: number, call: Statement): void {
    if (this.#received.has(call)) return
    this.#received.add(call)

    const nowMs = Math.floor(this.#simulation.nowMs)
    const rows = this.#rowsOf(call, nowMs)
    if (call.type !== 'read' && rows.length > 0) {
      for (const row of rows) this.#runs.set(row.id, row)
      const effect = call.type === 'replace' ? call.effect : undefined
      this.#host.persist(++this.#writes, { type: 'rows', rows, effect })
    }
    this.#host.sendAfter(this.#writes, from, { type: 'reply', call, rows, nowMs })
  }

  #isInGrace({ owner, dueMs }: Run, expiredByMs: number | undefined): boolean {
    const isInGrace = owner !== undefined && expiredByMs !== undefined && dueMs > expiredByMs
    if (isInGrace) this.#simulation.saw('takeover delayed')
    return isInGrace
  }

  /** The further rows that change in the transaction of a write. */
  #relativesOf({ run, children }: Write, nowMs: number): readonly Run[] {
    const { stamp } = run
    if (children?.type === 'insert') return children.runs
    if (children)
      return children.keys
        .flatMap(({ id }) => this.#runs.get(id) ?? [])
        .map((child) => ({ ...child, stamp, dueMs: children.dueMs }))

    const key = parentToWake(run.record)
    const parent = key && this.#runs.get(key.id)
    if (parent === undefined) return []
    if (parent.owner !== undefined) this.#simulation.saw('owned parent woken')
    const changed = woken(parent, nowMs)
    return changed === parent ? [] : [{ ...changed, stamp }]
  }

  #numbered(run: Run): Run {
    return run.seq === 0 ? { ...run, seq: this.#nextSeq() } : run
  }

  #nextSeq(): number {
    this.#lastSeq = Math.max(this.#lastSeq + 1, Math.floor(this.#simulation.nowMs * 1_000))
    return this.#lastSeq
  }

  /** The rows that an admission changes. `nowMs` is the worker's estimate. */
  #admitted(nowMs: number): readonly Run[] {
    const rows = new Map<string, Run>()
    for (const row of this.#runs.values()) {
      const run = expired(row, nowMs)
      const isNew = run.seq !== undefined && run.waitsFor === undefined && isKeyed(run)
      if (run !== row) this.#simulation.saw('expired by another worker')
      if (!isNew) rows.set(run.id, run)
      else if (nextLimitOf(run.record, LIMITS) === undefined) rows.set(run.id, { ...run, ...NOT_WAITING })
      else rows.set(run.id, { ...run, waitsFor: 'perKey', key: scriptOf(run).key })
    }

    const { limit } = LIMITS.perKey
    const parked = [...rows.values()].filter(({ key }) => key !== undefined)
    for (const run of parked.sort((a, b) => Number(a.seq) - Number(b.seq))) {
      const { key = '' } = run
      const taken = [...rows.values()].flatMap(({ record: { place } }) =>
        place?.key === key ? place.index : [],
      )
      const [index] = freePlaces(taken, limit)
      if (index === undefined) continue
      if (this.#runs.get(run.id)?.waitsFor === 'perKey') this.#simulation.saw('parked run placed')
      rows.set(run.id, placed(run, { key, limit, index }, LIMITS, this.#nextSeq(), nowMs))
    }
    return [...rows.values()].filter((row) => row !== this.#runs.get(row.id))
  }

  #rowsOf(statement: Statement, nowMs: number): readonly Run[] {
    switch (statement.type) {
      case 'insert':
        return this.#runs.has(statement.run.id) ? [] : [this.#numbered(statement.run)]
      case 'replace':
        return this.#runs.get(statement.run.id)?.stamp === statement.expected
          ? [statement.run, ...this.#relativesOf(statement, nowMs)]
          : []
      case 'batch': {
        const written = statement.writes
          .filter(({ isLocked }) => !isLocked)
          .flatMap((write) => this.#rowsOf({ type: 'replace', ...write }, nowMs))
        const claimed = statement.claim ? this.#rowsOf(statement.claim, nowMs) : []
        return [...written, ...claimed.filter((row) => !written.some(({ id }) => id === row.id))]
      }
      case 'read': {
        const row = this.#runs.get(statement.id)
        return row ? [row] : []
      }
      case 'admit':
        return this.#admitted(statement.nowMs).map((row) => ({ ...row, stamp: statement.token }))
      case 'claim':
        return [...this.#runs.values()]
          .filter(({ dueMs, record }) => dueMs <= statement.dueByMs && record.endedMs === undefined)
          .filter((row) => row.waitsFor === 'worker' || row.seq === undefined || !isKeyed(row))
          .filter((row) => !this.#isInGrace(row, statement.expiredByMs))
          .map((row) => ({
            ...row,
            ...NOT_WAITING,
            owner: statement.token,
            stamp: statement.token,
            dueMs: nowMs + LEASE_MS,
            takeovers: row.takeovers + (row.owner === undefined ? 0 : 1),
          }))
      default:
        return unreachable(statement)
    }
  }
}

function isKeyed({ record }: Run): boolean {
  return record.input.includes('"key":')
}
