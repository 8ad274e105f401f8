import { shown } from '../../../platform/base/index.ts'
import type { CommandFlags } from '../../../platform/base/internal.ts'
import {
  type RunKey,
  type WorkflowOperator,
  withDeadline,
  workflowError,
} from '../../../workflow/internal.ts'
import { openWorkflowTable, targetFlags } from '../../inspect/workflows/index.ts'
import { cliError } from '../errors.ts'
import type { TlsFlags } from '../input/tls.ts'
import { checkSchemaFlag, targetOf, withEngineCode } from './database-targets.ts'

export interface WorkflowFlags extends TlsFlags {
  readonly url: string
  readonly schema?: string
  readonly workflow?: string
}

interface Opened {
  readonly operator: WorkflowOperator
  /** Aborts at the deadline of the command. */
  readonly signal: AbortSignal
  /** The flags by which a further command reaches the same database. */
  readonly connection: CommandFlags
}

/** Time limit of all statements of a command, in ms. */
const COMMAND_MS_MAX = 60_000

/** Opens the database of `--url`, runs `action` and closes it. */
export async function withWorkflows(
  flags: WorkflowFlags,
  action: (opened: Opened) => Promise<void>,
  timeoutMs: number = COMMAND_MS_MAX,
): Promise<void> {
  const { url, schema, tlsCa, tlsCert, tlsKey } = flags
  const target = targetOf(url, flags)
  checkSchemaFlag(schema, [target])
  const connection = {
    // The URL of the target has the files of the `--tls-…` flags, which a command must not name twice.
    ...targetFlags({ ...target, url }, schema),
    'tls-ca': tlsCa,
    'tls-cert': tlsCert,
    'tls-key': tlsKey,
  }

  const fail = (cause: unknown): Promise<never> => Promise.reject(withEngineCode(cause, [target]))
  const table = await openWorkflowTable(target, schema, COMMAND_MS_MAX).catch(fail)
  const run = async (signal: AbortSignal): Promise<void> =>
    action({ operator: await table.operator(), signal, connection })
  try {
    await withDeadline(target.name, run, timeoutMs).catch(fail)
  } finally {
    await Promise.allSettled([table.close()])
  }
}

/** Like `withWorkflows`, for the one run that has the id. */
export function withRun(
  id: string,
  flags: WorkflowFlags,
  action: (key: RunKey, opened: Opened) => Promise<void>,
): Promise<void> {
  const { workflow } = flags
  return withWorkflows(flags, async (opened) => {
    const found = await opened.operator.find(id, workflow, opened.signal)
    const [run] = found
    if (run === undefined) {
      const subject = workflow === undefined ? 'no run' : `no run of ${shown(workflow)}`
      throw workflowError('WORKFLOW_NOT_FOUND', `${subject} has the id ${shown(id)}; see fenbu workflow list`)
    }
    if (found.length > 1) {
      const names = found.map(({ name }) => shown(name)).join(', ')
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `the workflows ${names} each have a run ${shown(id)}; choose one with --workflow`,
      )
    }
    await action({ name: run.name, id }, opened)
  })
}
