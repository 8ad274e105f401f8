// The contract of a workflow, which its starters and its workers share, and the validation of values against it.
import {
  checkKnownOptions,
  type InputOf,
  invalidOption,
  isStandardSchema,
  type OutputOf,
  quotingIssues,
  type StandardSchema,
  shown,
} from '../platform/base/index.ts'
import { issueText, validate } from '../rpc/internal.ts'
import { workflowError } from './core/index.ts'
import { checkName, versionOf } from './options.ts'

/** The schema of each signal's value, by the name of the signal. */
export type SignalSchemas = Readonly<Record<string, StandardSchema>>

/** One version of a workflow with its schemas, as `defineWorkflow` returns it. */
export interface WorkflowContract<
  Input extends StandardSchema = StandardSchema,
  Signals extends SignalSchemas = SignalSchemas,
  Result extends StandardSchema = StandardSchema,
> {
  readonly name: string
  readonly version: number
  readonly input: Input
  readonly signals: Signals
  readonly result: Result
}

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

/** The input that the function of a contract gets. */
export type WorkflowInputOf<Contract extends WorkflowContract> = OutputOf<Contract['input']>

/** The value that the function of a contract returns. */
export type WorkflowReturnOf<Contract extends WorkflowContract> = InputOf<Contract['result']>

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

/** @internal Recognises a contract by its shape, because it may come from another copy of the package. */
export function isContract(value: unknown): value is WorkflowContract {
  const { input, signals, result } = Object(value)
  return isStandardSchema(input) && isStandardSchema(result) && isPlainObject(signals)
}

/** @internal Resolves with the schema's output. Rejects with `WORKFLOW_VALUE_INVALID`, or with what the schema throws. */
export async function validated(what: string, schema: StandardSchema, value: unknown): Promise<unknown> {
  const validation = await validate(schema, value)
  if (validation.issues === undefined) return validation.value

  const text = `${what} does not match its schema: ${validation.issues.map(issueText).join('; ')}`
  throw quotingIssues(workflowError('WORKFLOW_VALUE_INVALID', text), validation.issues)
}

/** @internal Throws `WORKFLOW_VALUE_INVALID`. */
export function signalSchemaOf(where: string, { signals }: WorkflowContract, name: string): StandardSchema {
  const schema = Object.hasOwn(signals, name) ? signals[name] : undefined
  if (schema) return schema

  const declared = Object.keys(signals).map((each) => shown(each))
  const text = `${where}: the contract has no signal ${shown(name)}; it declares ${declared.join(', ') || 'none'}`
  throw workflowError('WORKFLOW_VALUE_INVALID', text)
}

function schemaOf(validate: StandardSchema['~standard']['validate']): StandardSchema {
  return { '~standard': { version: 1, vendor: 'fenbu', validate } }
}

function isPlainObject(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]'
}
