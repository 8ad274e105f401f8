export { cliError } from '../inspect/internal.ts'
