export {
  completeCoordinationUrl,
  operations as coordinationOperations,
} from '../../../coordination/client/index.ts'
