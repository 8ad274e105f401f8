// The contract of a workflow, which its starters and its workers share, and the validation of values against it.
import {
  boundedIssue,
  type InputOf,
  ISSUES_MAX,
  isStandardSchema,
  issueText,
  type OutputOf,
  quotingIssues,
  type StandardSchema,
  shown,
} from '../platform/base/index.ts'
import { workflowError } from './core/index.ts'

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

/** The input that the function of a contract gets. */
export type WorkflowInputOf<Contract extends WorkflowContract> = OutputOf<Contract['input']>

/** The value that the function of a contract returns. */
export type WorkflowReturnOf<Contract extends WorkflowContract> = InputOf<Contract['result']>

/** @internal Recognises a contract by its shape, because it may come from another copy of the package. */
export function isContract(value: unknown): value is WorkflowContract {
  const { input, signals, result } = Object(value)
  return isStandardSchema(input) && isStandardSchema(result) && isPlainObject(signals)
}

/** @internal Resolves with the schema's output. Rejects with `WORKFLOW_VALUE_INVALID`, or with what the schema throws. */
export async function validated(what: string, schema: StandardSchema, value: unknown): Promise<unknown> {
  const validation = await schema['~standard'].validate(value)
  if (validation.issues === undefined) return validation.value

  const issues = validation.issues.slice(0, ISSUES_MAX).map((issue) => boundedIssue(issue))
  const text = `${what} does not match its schema: ${issues.map(issueText).join('; ')}`
  throw quotingIssues(workflowError('WORKFLOW_VALUE_INVALID', text), issues)
}

/** @internal Throws `WORKFLOW_VALUE_INVALID`. */
export function signalSchemaOf(where: string, { signals }: WorkflowContract, name: string): StandardSchema {
  const schema = Object.hasOwn(signals, name) ? signals[name] : undefined
  if (schema) return schema

  const declared = Object.keys(signals).map((each) => shown(each))
  const text = `${where}: the contract has no signal ${shown(name)}; it declares ${declared.join(', ') || 'none'}`
  throw workflowError('WORKFLOW_VALUE_INVALID', text)
}

/** @internal */
export function isPlainObject(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]'
}
