import { errorMessage } from '../../platform/base/index.ts'
import { isPublicError } from '../../platform/base/internal.ts'
import type { RemoteFailure } from '../../rpc/core/index.ts'
import { publicFailureOf } from '../../rpc/server/index.ts'
import { CAUSES_MAX, JavaException, type JavaExceptionDetails } from '../errors.ts'
import { type HessianNode, node, objectNode } from '../hessian/value.ts'
import type { JavaTypes } from '../types/java-types.ts'
import { toJavaException } from '../types/to-java.ts'

const HIDDEN_CAUSE: RemoteFailure = {
  code: 'RPC_INTERNAL',
  outcome: 'unknown',
  message: 'the provider does not disclose this cause',
  details: undefined,
}

/** The exceptions in `security/serialize.allowlist` of Dubbo 3.2 and 3.3. */
const ALLOWED_BY_DEFAULT: ReadonlySet<string> = new Set(
  `Exception IllegalAccessError IllegalAccessException IllegalArgumentException IllegalMonitorStateException
  IllegalStateException IllegalThreadStateException IndexOutOfBoundsException InstantiationError InstantiationException
  InternalError InterruptedException LinkageError NegativeArraySizeException NoClassDefFoundError NoSuchFieldError
  NoSuchFieldException NoSuchMethodError NoSuchMethodException NullPointerException NumberFormatException OutOfMemoryError
  RuntimeException SecurityException StackOverflowError StringIndexOutOfBoundsException TypeNotPresentException VerifyError`
    .split(/\s+/)
    .map((name) => `java.lang.${name}`),
)

/**
 * The exception for a handler's error: a `JavaException` as its class and with its causes, and any other as a
 * `RuntimeException`. `failure` is the wire form of `thrown`.
 */
export function exceptionFor(
  failure: RemoteFailure,
  thrown: unknown,
  types: JavaTypes,
  isForJava: boolean,
): HessianNode {
  const exception = throwableOf(failure, types)

  // Java loses the whole exception if it may not create one of its causes, such as the driver's exception in another service.
  const isReadable = ({ type }: HessianNode): boolean =>
    !isForJava || type === exception.type || ALLOWED_BY_DEFAULT.has(type) || types.isDeclared(type)
  const causes = causesOf(failure, thrown).map((cause) => {
    const throwable = throwableOf(cause, types)
    return isReadable(throwable) ? throwable : runtimeException(cause.message)
  })

  return [exception, ...causes].reduceRight((cause, outer) =>
    node('object', outer.type, [...outer.items, cause], [...outer.fields, 'cause']),
  )
}

/**
 * A cause discloses what it would if the handler had thrown it. So the text of a plain error stays in this process, and the
 * chain ends at the first error that is not a `JavaException`, whose own cause may be a driver's error.
 */
function causesOf(failure: RemoteFailure, thrown: unknown): RemoteFailure[] {
  const chain = [failure]
  const seen = new Set([thrown])
  let error = thrown
  while (
    chain.length < CAUSES_MAX &&
    chain.at(-1)?.code === 'DUBBO_JAVA_EXCEPTION' &&
    error instanceof JavaException
  ) {
    error = error.cause
    if (error === undefined || error === null || seen.has(error)) break
    seen.add(error)
    chain.push(publicFailureOf(error) ?? HIDDEN_CAUSE)
  }
  return chain.slice(1)
}

function throwableOf({ code, message, details }: RemoteFailure, types: JavaTypes): HessianNode {
  const java = code === 'DUBBO_JAVA_EXCEPTION' ? (details as JavaExceptionDetails | undefined) : undefined
  if (typeof java?.javaClass !== 'string') return runtimeException(`${code}: ${message}`)
  try {
    return toJavaException(java.javaClass, { ...java.fields, detailMessage: java.message }, types)
  } catch (error) {
    const reason = isPublicError(error) ? errorMessage(error) : 'a field could not be read'
    return runtimeException(`${message} (${reason})`)
  }
}

function runtimeException(detailMessage: string): HessianNode {
  return objectNode('java.lang.RuntimeException', { detailMessage })
}
