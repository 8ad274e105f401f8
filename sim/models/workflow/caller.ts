// The calls of the application and of an operator. Each is repeated until the database has answered it.
import { assert, isFenbuError, unreachable } from '../../../src/platform/base/index.ts'
import {
  cancelled,
  type Run,
  repairOf,
  resolved,
  restarted,
  retried,
  signalled,
  started,
} from '../../../src/workflow/core/index.ts'
import type { Process } from './process.ts'
import { EVENT, SIGNAL, scriptOf } from './script.ts'
import { type ChangeType, LEASE_MS, type Order } from './workflow-types.ts'

/** Starts the run of an order, and then sends its changes. With `execute`, the insert also claims the run. */
export function startOrder(
  caller: Process,
  request: number,
  order: Order,
  execute?: (claimed: Run) => void,
): void {
  const { connections, host } = caller
  const id = String(request)
  const input = JSON.stringify(order.script)
  const { deadlineAfterMs } = order
  const deadlineMs = deadlineAfterMs === undefined ? undefined : connections.nowMs() + deadlineAfterMs
  const due = started(
    {
      name: 'order',
      id,
      version: 1,
      uid: connections.token(),
      input,
      retentionMs: 1,
      deadlineMs,
      onAbort: 'unknown',
    },
    connections.nowMs(),
  )
  const isClaimed = execute !== undefined && order.script.key === undefined
  const run = isClaimed
    ? { ...due, seq: undefined, owner: connections.token(), dueMs: due.dueMs + LEASE_MS }
    : due

  connections.query({ type: 'insert', run }, (rows) => {
    if (rows === undefined) return startOrder(caller, request, order, execute)
    if (rows.length === 0) caller.simulation.saw('repeated start')
    else if (isClaimed) execute(run)

    host.answer(request, 'executed')
    for (const { type, afterMs } of order.changes)
      host.after(afterMs, () => change(caller, id, type, `${EVENT} ${afterMs % 3}`))
  })
}

/** `key` is that of an event. There are few, so that some repeat. */
function change(caller: Process, id: string, type: ChangeType, key: string): void {
  const { connections, ledger } = caller
  connections.read(id, (found) => {
    assert(found !== undefined, 'an acknowledged start is durable')
    let changed: Run
    try {
      changed = changedBy(type, key, found, connections.nowMs())
    } catch (error) {
      if (isFenbuError(error, 'WORKFLOW_TOO_LATE')) return ledger.observed(id, `${type} too late`)
      if (isFenbuError(error, 'WORKFLOW_NOT_STUCK')) return
      if (isFenbuError(error, 'WORKFLOW_NOT_RESTARTABLE')) return caller.simulation.saw('restart refused')
      throw error
    }
    if (changed === found) return ledger.observed(id, `${type} unchanged`)

    const run = { ...changed, stamp: connections.token() }
    if (type === 'restart') ledger.expectRestart(run)
    connections.query({ type: 'replace', run, expected: found.stamp }, (rows) =>
      rows?.length ? ledger.observed(id, `${type} stored`) : change(caller, id, type, key),
    )
  })
}

function changedBy(type: ChangeType, key: string, run: Run, nowMs: number): Run {
  switch (type) {
    case 'signal':
      return signalled(run, { name: SIGNAL, value: run.id, sentMs: nowMs }, isSame)
    case 'event':
      return signalled(run, { name: EVENT, key, value: key, sentMs: nowMs }, isSame)
    case 'cancel':
      return cancelled(run, nowMs)
    case 'retry':
      return retried(run, nowMs)
    case 'restart':
      return restarted(run, nowMs)
    case 'resolve': {
      // The operator undoes an operation by hand only if its compensation can never succeed.
      const repair = repairOf(run, nowMs)
      const fault = repair?.type === 'compensation' && scriptOf(run).operations[repair.index]?.fault
      return fault === 'compensation fails' ? resolved(run, undefined, nowMs) : run
    }
    default:
      return unreachable(type)
  }
}

function isSame(a: { readonly value: string }, b: { readonly value: string }): boolean {
  return a.value === b.value
}
