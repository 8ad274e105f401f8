export { type NodeFiles, nodeFiles } from './files.ts'
