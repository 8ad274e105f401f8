// Validates the values that a workflow function is about to store. None of these functions rejects: a wrong value makes its run stuck.
import {
  isFenbuError,
  type StandardSchema,
  shown,
  shownError,
  withoutQuotedValues,
} from '../../platform/base/index.ts'
import { isContract, validated, type WorkflowContract } from '../contract.ts'
import type { ChildrenOperation, Continuation, Defect, Encoded } from '../core/index.ts'
import { encodeResult } from '../values.ts'

/** The contract of the argument `workflow` of `flow.call` or `flow.all`. */
export function childContractOf(workflow: object): WorkflowContract | undefined {
  return [workflow, Object(workflow).contract].find(isContract)
}

export async function validatedChildren(
  contract: WorkflowContract,
  operation: ChildrenOperation,
  inputs: readonly unknown[],
): Promise<ChildrenOperation> {
  const encoded: Encoded[] = []
  for (const [index, value] of [...inputs].entries()) {
    const what = `input ${index} of flow.${operation.kind}(${shown(operation.name)})`
    const input = await encodeValidated(what, contract.input, value)
    if (typeof input !== 'string') return { ...operation, inputs: () => input }
    encoded.push(input)
  }
  return { ...operation, inputs: () => encoded }
}

export async function validatedContinuation(
  contract: WorkflowContract,
  operation: Continuation,
  input: unknown,
): Promise<Continuation> {
  return {
    ...operation,
    input: await encodeValidated('the input of flow.continueWith', contract.input, input),
  }
}

export function validatedResult(contract: WorkflowContract, result: unknown): Promise<Encoded | Defect> {
  return encodeValidated('the result of the function', contract.result, result)
}

async function encodeValidated(
  what: string,
  schema: StandardSchema,
  value: unknown,
): Promise<Encoded | Defect> {
  try {
    return encodeResult(what, await validated(what, schema, value))
  } catch (error) {
    const isRefusal = isFenbuError(error, 'WORKFLOW_VALUE_INVALID')
    const message = isRefusal ? error.message : `the schema for ${what} has thrown (${shownError(error)})`

    // The message is logged, and that of an issue may quote the value.
    return { code: 'WORKFLOW_VALUE_INVALID', message: withoutQuotedValues(message, error) }
  }
}
