import { unreachable } from '../../../src/platform/base/index.ts'
import { parentToWake, type Run, type Write, woken } from '../../../src/workflow/core/index.ts'
import type { Host, ModelNode, Run as Simulation } from '../../simulator/index.ts'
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

  #rowsOf(statement: Statement, nowMs: number): readonly Run[] {
    switch (statement.type) {
      case 'insert':
        return this.#runs.has(statement.run.id) ? [] : [statement.run]
      case 'replace':
        return this.#runs.get(statement.run.id)?.stamp === statement.expected
          ? [statement.run, ...this.#relativesOf(statement, nowMs)]
          : []
      case 'read': {
        const row = this.#runs.get(statement.id)
        return row ? [row] : []
      }
      case 'claim':
        return [...this.#runs.values()]
          .filter(({ dueMs, record }) => dueMs <= statement.dueByMs && record.endedMs === undefined)
          .filter((row) => !this.#isInGrace(row, statement.expiredByMs))
          .map((row) => ({
            ...row,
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
