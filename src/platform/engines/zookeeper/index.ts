export {
  completeCoordinationUrl,
  operations as coordinationOperations,
} from '../../../coordination/internal.ts'
