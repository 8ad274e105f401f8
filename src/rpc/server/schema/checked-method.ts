import { isThenable, quotingIssues } from '../../../platform/base/index.ts'
import { ambientCall } from '../../call-context.ts'
import {
  CallbackSchema,
  DefinedError,
  InputInvalid,
  type Issue,
  issueText,
  type MethodDefinition,
  type ProvidedMethod,
  type StandardSchema,
} from '../../core/index.ts'
import { destroyStreamsIn } from '../../transport/stream-kinds.ts'
import { andThen, validate, validateArguments } from '../../validation.ts'
import { isAsyncIterable } from '../call/async-iterable.ts'
import { type CallerFunction, checkedFunction } from './checked-function.ts'
import { checkedStream } from './checked-stream.ts'
import { InvalidAnswer } from './invalid-answer.ts'

/**
 * Wraps a method with validation: invalid arguments never reach it, and an invalid result is never sent. It stays
 * synchronous if the schemas and the method are.
 */
export function checkedMethod(method: ProvidedMethod, definition: MethodDefinition): ProvidedMethod['run'] {
  const name = `${method.service.service}.${method.name}`
  const input = definition.input ?? []
  const takesFunctions = input.some((schema) => schema instanceof CallbackSchema)
  const answer = (args: readonly unknown[]): unknown => settle(() => method.run(...args), definition)
  return (...args) => {
    const checked = validateArguments(input, args)
    return andThen(checked, (validation) => {
      if (validation.issues !== undefined) throw inputInvalid(name, validation.issues)
      // The caller may have cancelled during asynchronous validation.
      if (checked instanceof Promise) ambientCall()?.signal.throwIfAborted()
      return answer(takesFunctions ? withFunctions(validation.value, input, name) : validation.value)
    })
  }
}

function withFunctions(
  args: readonly unknown[],
  input: readonly StandardSchema[],
  method: string,
): readonly unknown[] {
  return args.map((argument, at) => {
    const schema = input[at]
    if (!(schema instanceof CallbackSchema) || argument === undefined) return argument
    return checkedFunction(argument as CallerFunction, schema, `argument ${at + 1} of ${method}`)
  })
}

/** Runs the method and validates its result or typed error, synchronous or not. */
function settle(run: () => unknown, definition: MethodDefinition): unknown {
  let result: unknown
  try {
    result = run()
  } catch (error) {
    return refuse(error)
  }
  // A forwarded call is both a promise and an iterable. For a streaming method, treat it as the stream.
  const later = isThenable(result) && !(definition.stream !== undefined && isAsyncIterable(result))
  return later
    ? Promise.resolve(result).then((value) => checkAnswer(value, definition), refuse)
    : checkAnswer(result, definition)
}

function checkAnswer(value: unknown, { output, stream }: MethodDefinition): unknown {
  if (stream !== undefined) return checkedStream(streamOf(value), stream, checkValue, refuse)
  if (output !== undefined) return checkValue(output, value)
  destroyStreamsIn(value)
  return undefined
}

function checkValue(schema: StandardSchema, value: unknown): unknown {
  return andThen(validateAnswer(schema, value), (validation) => {
    if (validation.issues === undefined) return validation.value
    destroyStreamsIn(value)
    throw new InvalidAnswer(validation.issues)
  })
}

function streamOf(value: unknown): AsyncIterable<unknown> {
  if (isAsyncIterable(value)) return value
  throw new InvalidAnswer([{ path: [], message: 'not a stream' }])
}

/** Validates a result. A schema that throws also gives `InvalidAnswer`, because the method has run. */
function validateAnswer(schema: StandardSchema, value: unknown): ReturnType<typeof validate> {
  const failed = (cause: unknown): never => {
    throw new InvalidAnswer([{ path: [], message: 'its schema failed' }], { cause })
  }
  try {
    const validation = validate(schema, value)
    return validation instanceof Promise ? validation.catch(failed) : validation
  } catch (cause) {
    return failed(cause)
  }
}

/** Rethrows the error. A typed error whose data fails its schema is replaced by an internal error. */
function refuse(error: unknown): unknown {
  const schema = error instanceof DefinedError ? error.definition.schema : undefined
  if (schema === undefined) throw error
  return andThen(validate(schema, (error as DefinedError).data), ({ issues }) => {
    if (issues === undefined) throw error
    const what = `the data of ${(error as DefinedError).code} does not match its schema`
    throw quotingIssues(new Error(`${what}: ${issues.map(issueText).join('; ')}`, { cause: error }), issues)
  })
}

function inputInvalid(method: string, issues: readonly Issue[]): DefinedError {
  return InputInvalid(`invalid arguments for ${method}: ${issues.map(issueText).join('; ')}`, {
    issues,
  })
}
