export { recogniseAcrossCopies } from './across-copies.ts'
export { AssertionError, assert, assertCounter, unreachable } from './assert.ts'
export {
  abortable,
  abortableWait,
  abortingOnReturn,
  awaitUndo,
  boundedWait,
  isThenable,
  LinkedSignal,
  onAbort,
  runWithTimeout,
  sleep,
  TIMER_MS_MAX,
  unwatchSignal,
  watchSignal,
  withTimeout,
} from './async.ts'
export { BackgroundTask, type TaskOptions, type TaskReporter, type TaskWorld } from './background-task.ts'
export { backoffMs } from './backoff.ts'
export type { Brand } from './brand.ts'
export { CLOSE_SILENCE_MS, CloseDeadline, disconnectTimeMs, SharedClosing } from './close-deadline.ts'
export { copyOf, copyUnlessFrozen, foreignClassNames } from './copy.ts'
export {
  type ErrorDetails,
  type ErrorSpec,
  type ErrorTable,
  errorFactory,
  errorMessage,
  FenbuError,
  isFenbuError,
  type Outcome,
  propertyOf,
  RestoredError,
  shownError,
  unlessCode,
  withReloadAdvice,
} from './error.ts'
export {
  describeCauses,
  describeError,
  describeErrorWithValues,
  describeProblem,
  examinedPartOf,
  membersOf,
  reasonsOf,
  STORED_ERROR_LENGTH_MAX,
  shortened,
} from './error-description.ts'
export {
  EXACT_INTEGERS_HEADER,
  endOfJsonString,
  type JsonSender,
  type JsonText,
  parseExactJson,
  stringifyExactJson,
} from './exact-json.ts'
export { FILE_ERRORS, type FileErrorCode, fileError } from './file-errors.ts'
export { isHttpAnswer } from './http-exception.ts'
export { LinkedList, type ListNode } from './linked-list.ts'
export { MinHeap } from './min-heap.ts'
export { isObservable, lastValue, type Observable, subscribed } from './observables.ts'
export { builtInTypeOf, opaqueTypeOf } from './opaque.ts'
export {
  allowedValuesOf,
  booleanOption,
  checkFunction,
  checkKnownOptions,
  checkOptionGroup,
  checkOptions,
  checkRecord,
  checkWaitOptions,
  invalidOption,
  OPTION_ERRORS,
  type OptionErrorCode,
  oneOfOption,
  optionError,
  PASSWORD_HASH,
  shown,
  stringOption,
  textsOption,
  wholeNumberOption,
  withoutUndefined,
} from './options.ts'
export { isNotExecuted, withOverallOutcome } from './overall-outcome.ts'
export type { AsyncClosable } from './platform.ts'
export { FENBU_PORT_DEFAULT } from './port.ts'
export { escapeControls, printable, printableLines } from './printable.ts'
export { quoting, quotingIssues, withoutQuotedValues } from './quoted-values.ts'
export { HIDDEN, hideSecrets, hideSecretsInData, isSecretName, withoutLoggedSecrets } from './secrets.ts'
export { Semaphore } from './semaphore.ts'
export {
  BACKSLASH_QUOTES,
  inlineParameters,
  mapSql,
  replaceInSql,
  type SqlSyntax,
  sqlSpans,
} from './sql-lexer.ts'
export { splitStatements } from './sql-statements.ts'
export {
  boundedIssue,
  type InputOf,
  ISSUES_MAX,
  type Issue,
  isStandardSchema,
  issueText,
  type OutputOf,
  type SchemaIssue,
  type SchemaResult,
  type StandardSchema,
} from './standard-schema.ts'
export { stringifyJson } from './stringify-json.ts'
export {
  isUrlObject,
  jobQueueHint,
  normalizeUrl,
  type UrlObject,
  unescapedPasswordProblem,
  urlOption,
  withoutCredentials,
} from './url.ts'
export { deadlineOf, isLate, type TimeLimit, WaitQueue } from './wait-queue.ts'
export { andThen, toPromise, toWaiter, type Waiter } from './waiter.ts'
export type { Clock } from './world/clock.ts'
export type { Files, FolderLock, OpenFile } from './world/files.ts'
export type { ByteStream, StreamEvent } from './world/network.ts'
export type { Random } from './world/random.ts'
export type { Timer, Timers } from './world/timers.ts'
export type { World } from './world/world.ts'
