export { clientErrorOf } from './client-error.ts'
export { identityOf, isSameObject, valueFor } from './identity.ts'
export { nestAnswerOf } from './nest-answer.ts'
