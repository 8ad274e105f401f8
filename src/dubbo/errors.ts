import {
  checkRecord,
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  FenbuError,
  invalidOption,
  recogniseAcrossCopies,
} from '../platform/base/index.ts'

export type DubboErrorCode =
  | 'DUBBO_JAVA_EXCEPTION'
  | 'DUBBO_TYPE_UNMAPPABLE'
  | 'DUBBO_MESSAGE_INVALID'
  | 'DUBBO_SIGNATURE_MISSING'

/** Errors of calls to and from Dubbo. @public The errors page is generated from it. */
export const DUBBO_ERRORS: ErrorTable<DubboErrorCode> = {
  DUBBO_JAVA_EXCEPTION: {
    outcome: 'unknown',
    meaning: 'The remote method threw a Java exception.',
    remedy: 'Read javaClass and details of the JavaException.',
  },
  DUBBO_TYPE_UNMAPPABLE: {
    outcome: 'not-executed',
    meaning: 'A value has no mapping between Java and JavaScript, or does not fit its declared Java type.',
    remedy: 'Change the field that the message names, or declare its type in interfaces or classes.',
  },
  DUBBO_MESSAGE_INVALID: {
    outcome: 'not-executed',
    meaning: 'A message is not valid Triple, Dubbo or Hessian 2, or exceeds the limits on depth and objects.',
    remedy: 'Check that the peer uses the hessian2 serialization without compression, or send less data.',
  },
  DUBBO_SIGNATURE_MISSING: {
    outcome: 'not-executed',
    meaning: 'A call to a dubbo:// provider needs parameter types that its arguments do not imply.',
    remedy: 'Declare the signature of the method in interfaces.',
  },
}

export const dubboError: (
  code: DubboErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<DubboErrorCode> = errorFactory(DUBBO_ERRORS)

export const JAVA_NAME: RegExp = /^[\p{L}_$][\p{L}\p{N}_$]*(?:\.[\p{L}_$][\p{L}\p{N}_$]*)*$/u

/** Exceptions in one chain of causes, in either direction. */
export const CAUSES_MAX = 16

export interface JavaExceptionDetails {
  readonly javaClass: string
  /** The result of `getMessage()`. */
  readonly message: string | null
  /** The fields that its class adds to `Throwable`, as far as they can be mapped. */
  readonly fields: Readonly<Record<string, unknown>>
}

/** A Java exception. A consumer receives it from a Java method, and a handler throws it to a Java caller. */
export class JavaException extends FenbuError<'DUBBO_JAVA_EXCEPTION'> {
  static {
    recogniseAcrossCopies(JavaException, 'JavaException')
  }

  readonly javaClass: string
  readonly details: JavaExceptionDetails

  constructor(
    javaClass: string,
    message: string | null,
    options: {
      /** Further fields of the Java exception, by name. Default none. */
      readonly fields?: Readonly<Record<string, unknown>>
      /** The error that caused this one. */
      readonly cause?: unknown
    } = {},
  ) {
    const { fields = {}, cause } = options
    const text = message === null ? javaClass : `${javaClass}: ${message}`
    super('DUBBO_JAVA_EXCEPTION', 'unknown', text, cause === undefined ? {} : { cause })
    if (typeof javaClass !== 'string' || !JAVA_NAME.test(javaClass))
      throw invalidOption('JavaException', 'javaClass', javaClass, 'the name of a Java class')
    checkRecord('JavaException', 'fields', fields, 'an object')
    this.javaClass = javaClass
    this.details = { javaClass, message, fields }
  }
}
