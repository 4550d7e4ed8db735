// Requests to the server. Addresses are relative, so they begin with the token of this page.

const answer = async (response) => {
  if (response.ok) return response;
  const { error, stopped, outdated } = await response.json().catch(() => ({}));
  if (response.status === 404) throw Object.assign(new Error("The server does not know this page. If it was restarted, open the address that it has printed."), { unknown: true });
  throw Object.assign(new Error(error ?? "This is a bug in everypoint; the terminal shows its traceback."), { stopped, outdated });
};

// The response; throws an error with the server's message if it refuses.
export const ask = async (address, options) => {
  const response = await fetch(address, options).catch(() => null);
  if (!response) throw Object.assign(new Error("The server has stopped; run everypoint view again."), { unreached: true });
  return answer(response);
};

export const get = async (address) => (await ask(address)).json();

// The response, whose body may be of any kind. options: more for fetch.
export const post = (address, value, options = {}) =>
  ask(address, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(value), ...options });

// The same with a file as the body.
export const send = (address, file) => ask(address, { method: "POST", body: file });
