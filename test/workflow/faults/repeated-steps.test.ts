// A guarded step whose result is lost is compensated and repeated. If every repeat loses its result too, that must come to an end.
import { expect, it } from 'vitest'
import { execute, NEVER_MS, OwnedRun, started } from '../../../src/workflow/core/index.ts'

const LEASE_MS = 30_000
const OPERATION = {
  kind: 'step',
  name: 'reserve',
  attempts: 5,
  delayMs: 1,
  timeoutMs: 1,
  hasCompensation: true,
  isGuarded: true,
}

it('a guarded step that ends its process after each commit makes the run stuck after ten takeovers', () => {
  const { row, commits } = executeInTurn(11, 'crash')

  expect(row).toMatchObject({ dueMs: NEVER_MS, record: { problem: { code: 'WORKFLOW_CRASH_LOOP' } } })
  expect(commits).toBe(10)
})

it('each worker tries a guarded step with an unstorable result once, and the backoff grows', () => {
  const defect = { code: 'WORKFLOW_VALUE_INVALID', message: 'the result is a function' }
  const { row, commits } = executeInTurn(8, { type: 'defect', defect })

  expect(commits).toBe(2)
  expect(row.record.problem).toMatchObject({ ...defect, count: 8 })
})

/** Two workers claim a run of one guarded step in turn. `afterCommit` is the end of each action that passes the barrier. */
function executeInTurn(claims: number, afterCommit) {
  const committed = new Set()
  let row = started({ name: 'order', id: '1', version: 1, uid: 'uid', input: '', retentionMs: 1 }, 0)
  let tokens = 0
  const token = () => String(++tokens)

  function attempt({ operation, number }) {
    if (operation === 'cancel') return { type: 'succeeded', value: '' }
    if (committed.has(number))
      return { type: 'failed', reason: 'duplicate', error: { name: 'Error', message: '' } }
    committed.add(number)
    return afterCommit
  }

  for (let claim = 0; claim < claims; claim++) {
    const nowMs = row.dueMs
    row = { ...row, owner: token(), dueMs: nowMs + LEASE_MS, takeovers: row.takeovers + (row.owner ? 1 : 0) }
    const world = {
      workerId: `worker ${claim % 2}`,
      leaseMs: LEASE_MS,
      nowMs: () => nowMs,
      token,
      jitter: () => 0,
    }
    const execution = execute(new OwnedRun(row, world))

    let work: unknown
    let command = execution.next().value
    while (command.type !== 'stop' && work !== 'crash') {
      if (command.type === 'write') row = command.run
      if (command.type === 'resume') work = { type: 'operation', operation: OPERATION }
      if (command.type === 'call') work = attempt(command.step)
      command = execution.next(command.type === 'await' ? work : true).value
    }
  }
  return { row, commits: committed.size }
}
