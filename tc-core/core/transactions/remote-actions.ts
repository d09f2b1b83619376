// Remote actions: TCC over Dubbo or SOFA with Java clients before 2.1. There the caller registers the branch, and only
// another application, the provider, offers the action. Unrelated applications may have actions of the same name, so
// the registration settles whether the action is remote and who provides it, and the branch's client id keeps that.
import { anyClientOf, HTTP_APPLICATION, parseClientId, providerIn, withProvider } from '../../wire/client-id.ts'
import { BranchType } from '../../wire/messages/codes.ts'
import type { Branch } from '../model/global-session.ts'
import type { Request } from '../model/inputs.ts'
import type { Context } from '../step/context.ts'
import { keeps } from '../step/rules.ts'

/** The client id for a new branch, or the applications among which its provider cannot be told. */
export function clientIdOfBranch(
  f: Context,
  { client, isRemoteAction }: Request,
  resourceId: string
): { readonly clientId: string } | { readonly rivals: readonly string[] } {
  if (!isRemoteAction || !keeps(f, 'remote-action')) return client
  const offering = candidates(f, resourceId)
  // The application offers the action itself, on a connection that the gateway has not seen.
  if (offering.includes(client.applicationId)) return client
  if (offering.length > 1 && keeps(f, 'one-provider')) return { rivals: offering.sort() }
  return { clientId: withProvider(client.clientId, offering[0] ?? null) }
}

/** The client id at which phase two of the branch is called now. While no provider is known, that call finds no RM. */
export function calleeOf(f: Context, branch: Pick<Branch, 'branchType' | 'clientId' | 'resourceId'>): string {
  const { branchType, clientId, resourceId } = branch
  if (branchType !== BranchType.TCC) return clientId
  const named = providerIn(clientId)
  if (!named && keeps(f, 'own-action')) return clientId
  const offering = candidates(f, resourceId)
  // An application that was still starting at the registration may offer the action by now.
  if (offering.includes(parseClientId(clientId).applicationId)) return clientId
  const provider = (keeps(f, 'same-provider') ? named?.provider : null) ?? (offering.length === 1 ? offering[0]! : null)
  return provider === null ? clientId : anyClientOf(provider)
}

/**
 * The applications that offer the action. Participants over plain HTTP are left out, because a Seata client must not
 * get around their access rules.
 */
function candidates(f: Context, resourceId: string): string[] {
  return f.rms.applicationsOffering(resourceId).filter((application) => application !== HTTP_APPLICATION)
}
