export { type ManagementResponse, refused as refusedManagementRequest } from './call.ts'
export { answer as answerManagementRequest, type ManagementRequest } from './management-request.ts'
export {
  ManagementServer,
  type ManagementServerOptions,
  managementSocketServer,
} from './management-server.ts'
