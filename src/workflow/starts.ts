// The methods `start` and `startAll`.
import { randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { checkKnownOptions, invalidOption } from '../platform/base/index.ts'
import { validated, type WorkflowContract } from './contract.ts'
import { type Run, runLabel, started, workflowError } from './core/index.ts'
import { deadlineOf, delayedUntilOf, idOf, priorityOf } from './options.ts'
import { digestOf, isSameValue } from './repeats.ts'
import type { Runtime } from './runtime.ts'
import { type Query, request } from './store/database.ts'
import { RUN_SQL } from './store/dialects.ts'
import { insertBatch, insertWithin, reserveSeqs } from './store/starts.ts'
import { batchesOf, insertOf } from './store/table.ts'
import { encode } from './values.ts'
import { checkNotInTransaction } from './worker/transactions.ts'
import type { StartOptions, Workflow } from './workflows.ts'

const PAIRS = 'an array or another iterable of pairs [id, input]'

type Pair = readonly [id: unknown, input: unknown, inputDigest?: string | undefined]

/** A batch of new runs with its insert. */
interface Prepared {
  readonly batch: readonly Run[]
  readonly statement: ReturnType<typeof insertOf>
}

export function startsOf<Input, Client>(
  { store, worker, settings, spans }: Runtime,
  name: string,
  version: number,
  contract: WorkflowContract | undefined,
): Pick<Workflow<Input, unknown, Client>, 'start' | 'startAll'> {
  const { database, clock } = store
  const { startedMax } = RUN_SQL[database.dialect]
  let lastDelayed = { dueMs: 0, nextSeq: 0 }

  async function validatedPair(where: string, { input }: WorkflowContract, [id, given]: Pair): Promise<Pair> {
    const digest = digestOf(given)
    const output = await validated(`the input of ${runLabel({ name, id: idOf(where, id) })}`, input, given)
    return [id, output, digest]
  }

  /** A delayed run takes its position among the runs of its key at its due time. Those of this handle keep their order if that is equal. */
  function delayedSeq(dueMs: number): number {
    const seq = dueMs < lastDelayed.dueMs ? dueMs * 1_000 : Math.max(dueMs * 1_000, lastDelayed.nextSeq)
    clock.hasDelayedRuns = true
    lastDelayed = { dueMs, nextSeq: seq + 1 }
    return seq
  }

  /** Returns the function that creates the runs of one call, which all have the same time and trace. */
  function runMaker(where: string, options: StartOptions<Client>): (pair: Pair) => Run {
    checkKnownOptions(where, options, ['tx', 'deadline', 'delayMs', 'at', 'priority'])
    const deadlineMs = deadlineOf(where, options.deadline)
    const onAbort = worker.onAbortOf({ name, version })
    const { retentionMs } = settings
    const trace = spans?.current()
    const nowMs = clock.nowMs()
    const delayedUntilMs = delayedUntilOf(where, options, nowMs)
    const priority = priorityOf(where, options.priority)
    return ([id, value, inputDigest]) => {
      const key = { name, id: idOf(where, id) }
      const input = encode(`the input of ${runLabel(key)}`, value)
      const run = started(
        {
          name,
          id: key.id,
          version,
          retentionMs,
          trace,
          input,
          inputDigest,
          deadlineMs,
          onAbort,
          priority,
          delayedUntilMs,
          uid: randomUUID(),
        },
        nowMs,
      )
      return delayedUntilMs === undefined ? run : { ...run, seq: delayedSeq(delayedUntilMs) }
    }
  }

  /** Returns the run that has the id already, if there is one. */
  async function insertAlone(run: Run, signal: AbortSignal): Promise<Run | undefined> {
    // The sweep may delete the other run between the two statements.
    while (!(await worker.start(run, signal))) {
      const existing = await store.read(run, signal)
      if (existing) return existing
    }
    return undefined
  }

  /**
   * Inserts the runs of a call, and passes `check` each batch of stored ones, which include all whose ids were taken. Calls with common ids lock
   * them in the same order. Only InnoDB can still deadlock, when a duplicate rolls a statement back.
   */
  async function insertAll(
    where: string,
    runs: readonly Run[],
    tx: unknown,
    check: (stored: readonly Run[]) => void,
  ): Promise<void> {
    async function numbered(reserve: () => Promise<number>): Promise<readonly Run[]> {
      if (runs[0]?.record.delayedUntilMs !== undefined) return runs
      const first = await reserve()
      return runs.map((run, index) => Object.assign(run, { seq: first + index }))
    }

    if (tx !== undefined) {
      const { query } = await database.local.within(where, tx)
      if (runs.length === 0) return
      const ordered = byId(await numbered(() => reserveSeqs(database, query, runs.length)))
      for (const batch of batchesOf(ordered, startedMax)) {
        check(await insertBatch(database, query, batch, (run) => insertWithin(database, query, run)))
        if (batch[0]) worker.expectCommit(batch[0], runs.length > 1)
      }
      return
    }

    checkNotInTransaction(where, store)
    if (runs.length === 0) return
    const queryUntil =
      (signal: AbortSignal): Query =>
      (text, values = []) =>
        database.query(text, values, signal)
    const ordered = await numbered(() =>
      request(where, (signal) => reserveSeqs(database, queryUntil(signal), runs.length)),
    )

    // Each batch commits by itself and has its own time limit. Workers may begin it at once, so the batches keep the given order.
    const batches = batchesOf(ordered, startedMax)
    const prepare = (): Prepared | undefined => {
      const { value, done } = batches.next()
      const batch = done ? undefined : byId(value)
      return batch && { batch, statement: insertOf(database, batch) }
    }

    for (let next = prepare(), left = runs.length; next; ) {
      const { batch, statement } = next
      const storing = request(where, (signal) =>
        insertBatch(database, queryUntil(signal), batch, (run) => insertAlone(run, signal), statement),
      ).then((stored) => {
        check(stored)
        if (batch[0]) worker.noteDue(batch[0], runs.length > 1)
      })

      // The next statement is written while the server stores this one. With a synchronous driver, other work gets its turn instead.
      left -= batch.length
      const [, prepared] = await Promise.all([storing, left > 0 ? setImmediate().then(prepare) : undefined])
      next = prepared
    }
  }

  return {
    async start(id, value, options = {}) {
      const where = `${name}.start`
      const pair: Pair = contract ? await validatedPair(where, contract, [id, value]) : [id, value]
      const run = runMaker(where, options)(pair)

      let existing: Run | undefined
      if (options.tx === undefined) {
        checkNotInTransaction(where, store)
        existing = await request(where, (signal) => insertAlone(run, signal))
      } else {
        const { query } = await database.local.within(where, options.tx)
        existing = await insertWithin(database, query, run)
        worker.expectCommit(run)
      }
      if (existing && !isRepeat(run, existing)) {
        const text = `${runLabel(run)} exists with another input: give the new run another id, or repeat the same input`
        throw workflowError('WORKFLOW_ID_REUSED', text)
      }
    },

    async startAll(pairs, options = {}) {
      const where = `${name}.startAll`
      const given = pairsOf(where, pairs)
      const inputs: Pair[] = []
      if (contract) for (const pair of given) inputs.push(await validatedPair(where, contract, pair))

      const runs = runsById(where, contract ? inputs : given, runMaker(where, options))
      const reused: Run[] = []
      await insertAll(where, [...runs.values()], options.tx, (batch) => {
        for (const stored of batch) {
          const run = runs.get(stored.id)
          if (run && !isRepeat(run, stored)) reused.push(run)
        }
      })

      const [first] = reused
      if (first === undefined) return
      const text = `${where}: ${reused.length} of ${runs.size} ids exist with another input, such as that of ${runLabel(first)}, and the other runs were started: give those runs other ids, or repeat the same inputs`
      throw workflowError('WORKFLOW_ID_REUSED', text, { outcome: 'executed' })
    },
  }
}

function* pairsOf(where: string, pairs: Iterable<unknown>): Generator<Pair> {
  if (typeof pairs !== 'object' || typeof pairs?.[Symbol.iterator] !== 'function')
    throw invalidOption(where, 'runs', pairs, PAIRS)

  for (const pair of pairs) {
    if (!Array.isArray(pair) || pair.length > 2)
      throw invalidOption(where, 'an item of runs', pair, 'a pair [id, input]')
    yield [pair[0], pair[1]]
  }
}

/** Checks all pairs before any is stored. */
function runsById(
  where: string,
  pairs: Iterable<Pair>,
  runOf: (pair: Pair) => Run,
): ReadonlyMap<string, Run> {
  const runs = new Map<string, Run>()
  for (const pair of pairs) {
    const run = runOf(pair)
    const earlier = runs.get(run.id)
    if (earlier && !isRepeat(run, earlier)) {
      const text = `${where}: ${runLabel(run)} is given twice with different inputs, so no run was started: give each run its own id`
      throw workflowError('WORKFLOW_ID_REUSED', text)
    }
    runs.set(run.id, run)
  }
  return runs
}

function byId(runs: readonly Run[]): readonly Run[] {
  return runs.toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

function isRepeat(run: Run, { record }: Run): boolean {
  const stored = { value: record.continued?.firstInput ?? record.input, digest: record.inputDigest }
  return isSameValue(stored, { value: run.record.input, digest: run.record.inputDigest })
}
