// For `fenbu cluster restore`, which starts no server.
export { restoreData } from './backup/restoration.ts'
