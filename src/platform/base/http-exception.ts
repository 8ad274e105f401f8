/** The members by which an `HttpException` of NestJS is recognised, in any version and without importing it. */
interface HttpException extends Error {
  getStatus(): number
  getResponse(): unknown
}

/**
 * True for a NestJS `HttpException` with a status below 500, which is an answer that the application means its caller to
 * see. From 500 on, it is a failure like any other.
 */
export function isHttpAnswer(error: unknown): error is HttpException {
  const exception = Object(error) as Partial<HttpException>
  if (typeof exception.getStatus !== 'function' || typeof exception.getResponse !== 'function') return false
  const status: unknown = exception.getStatus()
  return typeof status === 'number' && status < 500
}
