import type { LoginApi, NodeView, Output } from '../api.ts';
import { type Call, call } from '../call.ts';
import type { ConsoleConfig } from '../console-config.ts';
import { text } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type AccessView, checkRoute, type Gate, originOf, type Visit } from './gate.ts';
import type { Oidc } from './oidc.ts';
import type { Sessions } from './sessions.ts';

export interface LoginContext {
  readonly config: Pick<ConsoleConfig, 'oidcRedirectUrl'>;
  readonly node: NodeView;
  readonly access: AccessView;
  readonly gate: Gate;
  readonly oidc: Oidc | undefined;
  readonly sessions: Pick<Sessions, 'end'>;
  readonly visit: Visit;
  /** Takes the `Set-Cookie` headers of the response. */
  readonly cookies: string[];
}

/** All that a stranger may call. */
export const loginCalls: {
  readonly [Name in keyof LoginApi]: Call<Output<Name>, LoginContext>;
} = {
  visitor: call({}, async (_, { node, access, gate, oidc, visit }) => {
    const ways = {
      isNeeded: gate.needsLogin(visit),
      isPrivate: visit.isPrivate,
      byPassword: access.hasUsers,
      byOidc: oidc !== undefined,
    };
    try {
      const { id, login } = gate.visitorOf(visit);
      const rights = access.versionOfRights(login.principal);
      const principal = id === '' ? null : login.principal;
      return { ways, hasEnded: false, inside: { ...node, principal, mode: access.mode, rights } };
    } catch (error) {
      if (!(error instanceof Refusal) || error.status === 503) throw error;
      return { ways, hasEnded: gate.cookie(visit, 'login') !== undefined, inside: null };
    }
  }),

  login: call(
    { name: text(1, 1024), password: text(1, 1024) },
    async ({ name, password }, context) => {
      const { access, gate, visit, cookies } = context;
      const login = await access.logins.withPassword(originOf(visit), name, password);
      leave(context);
      cookies.push(gate.enter(visit, login));
      return {};
    },
  ),

  logout: call({}, async (_, context) => {
    leave(context);
    context.cookies.push(context.gate.setCookie(context.visit, 'login', ''));
    return {};
  }),

  beginOidc: call({}, async (_, context) => {
    const { oidc, redirectUrl } = providerOf(context);
    const { url, flow } = await oidc.begin(redirectUrl);
    context.cookies.push(context.gate.setCookie(context.visit, 'oidc', flow));
    return { url };
  }),

  // The provider sends the browser back to the page, which makes this call. So the node never
  // redirects, and the checks of the origin cover this step too.
  finishOidc: call({ query: text(1, 6000) }, async ({ query }, context) => {
    const { access, gate, visit, cookies } = context;
    const { oidc, redirectUrl } = providerOf(context);
    const claims = oidc.finish(redirectUrl, gate.cookie(visit, 'oidc') ?? '', query);
    const login = await access.logins.withClaims(originOf(visit), claims);
    leave(context);
    cookies.push(gate.enter(visit, login), gate.setCookie(visit, 'oidc', ''));
    return {};
  }),
};

function leave({ gate, sessions, visit }: LoginContext): void {
  const id = gate.leave(visit);
  if (id !== undefined) sessions.end(id);
}

function providerOf({ config, oidc, visit }: LoginContext): { oidc: Oidc; redirectUrl: string } {
  if (oidc === undefined) throw new Refusal(404, 'console.oidc.issuer is not set');
  checkRoute(visit);
  const own = URL.parse(`${visit.isEncrypted ? 'https' : 'http'}://${visit.headers.host}/`);
  if (own === null) throw new Refusal(400, 'the Host header must be HOST or HOST:PORT');
  const redirectUrl = new URL(config.oidcRedirectUrl || own);
  if (redirectUrl.host === own.host) return { oidc, redirectUrl: redirectUrl.href };
  throw new Refusal(409, `the provider sends you back to ${redirectUrl}; open the console there`);
}
