// For the tools. The diagnosis loads the clients of most engines.
export { type Diagnosis, examine, isExaminable } from './diagnosis.ts'
