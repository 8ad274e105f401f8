import {
  checkKnownOptions,
  invalidOption,
  isStandardSchema,
  type StandardSchema,
  shown,
} from '../platform/base/index.ts'
import { isPlainObject, type SignalSchemas, type WorkflowContract } from './contract.ts'
import { checkName, versionOf } from './options.ts'

/** Options of `defineWorkflow`. Each schema follows Standard Schema, and may transform or be asynchronous. Its output is stored. */
export interface DefineWorkflowOptions<Input, Signals, Result> {
  /** The schema of the input. Default: the workflow takes none. */
  readonly input?: Input
  /** The schema of each signal, by its name. Other names are refused. Default: the workflow takes none. */
  readonly signals?: Signals
  /** The schema of the function's result. A result that does not match makes its run stuck. Default: any value, of the type `unknown`. */
  readonly result?: Result
  /** A run keeps the version that started it. Default 1. */
  readonly version?: number
}

const SCHEMA = 'a schema that follows Standard Schema, such as one of zod'

const NO_INPUT: StandardSchema = schemaOf((value) =>
  value === undefined ? { value } : { issues: [{ message: 'the contract declares no input' }] },
)
const ANY_RESULT: StandardSchema = schemaOf((value) => ({ value }))

/**
 * Declares the input, the signals and the result of a workflow. `workflows.define` and `workflows.handle` take the contract in place of
 * a name. A wrong value then fails to compile, and is refused before it is stored. Throws `OPTION_INVALID`.
 *
 * ```ts
 * import { defineWorkflow } from 'fenbu/workflow'
 * import { z } from 'zod'
 *
 * export const Purchase = defineWorkflow('purchase', {
 *   input: z.object({ seat: z.string() }),
 *   signals: { payment: z.object({ cents: z.number() }) },
 *   result: z.string(),
 * })
 * ```
 */
export function defineWorkflow<
  Input extends StandardSchema = StandardSchema<void>,
  Signals extends SignalSchemas = Record<never, never>,
  Result extends StandardSchema = StandardSchema,
>(
  name: string,
  options: DefineWorkflowOptions<Input, Signals, Result> = {},
): WorkflowContract<NoInfer<Input>, NoInfer<Signals>, NoInfer<Result>> {
  const where = `defineWorkflow(${shown(name)})`
  checkName(where, name)
  checkKnownOptions(where, options, ['input', 'signals', 'result', 'version'])

  const { input = NO_INPUT, signals = {}, result = ANY_RESULT } = options
  if (!isStandardSchema(input)) throw invalidOption(where, 'input', input, SCHEMA)
  if (!isStandardSchema(result)) throw invalidOption(where, 'result', result, SCHEMA)
  if (!isPlainObject(signals) || isStandardSchema(signals))
    throw invalidOption(where, 'signals', signals, 'an object with a schema for each name')
  for (const [signal, schema] of Object.entries(signals)) {
    checkName(`${where}: signals`, signal)
    if (!isStandardSchema(schema)) throw invalidOption(where, `signals[${shown(signal)}]`, schema, SCHEMA)
  }

  const version = versionOf(where, options)
  const contract = { name, version, input, signals: Object.freeze({ ...signals }), result }
  return Object.freeze(contract) as WorkflowContract<Input, Signals, Result>
}

function schemaOf(validate: StandardSchema['~standard']['validate']): StandardSchema {
  return { '~standard': { version: 1, vendor: 'fenbu', validate } }
}
