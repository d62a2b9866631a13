//! The entry point for every HTTP request, whether it comes from this process or from a socket. It parses the request,
//! injects faults, applies the request to the store and builds the response.

use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderValue, Request, Response, header};
use http_body::Body;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::time::sleep;
use tower::{BoxError, Service};

use super::body::SandboxBody;
use super::call::{Call, Route, Verb};
use super::counters::NO_ANSWER;
use super::faults::{Action, Hold};
use super::shared::Shared;
use super::status::{Refusal, deduplicate};
use super::store::{Answer, ListSource};
use super::watch::{Watch, WatchFaults};

/// The limit on the total length of a response's warnings. Above it, each warning is truncated to [`WARNING_CHARS`].
/// Both numbers are kube-apiserver's.
const WARNINGS_CHARS: usize = 4096;
const WARNING_CHARS: usize = 256;
/// Clients built on hyper treat a response with more than 100 headers as a broken connection.
const MAX_WARNINGS: usize = 90;

/// The maximum size of a request body.
pub(super) const MAX_BODY_BYTES: usize = 3 * 1024 * 1024;

/// The response body for [`Action::Impostor`].
const IMPOSTOR_BODY: &str = r#"{"status":"maintenance"}"#;

/// The connection broke before a response was sent, because of a fault or because the request body could not be read.
#[derive(Debug, thiserror::Error)]
#[error("connection reset by peer")]
pub struct Disconnected;

/// The API server as a tower service. It is cheap to clone, and all clones share their state.
#[derive(Debug, Clone)]
pub struct SandboxService {
    shared: Arc<Shared>,
    client: Client,
}

/// The client that uses a service: its name, and whether faults apply to it.
#[derive(Debug, Clone)]
struct Client {
    name: Arc<str>,
    faults: bool,
}

impl SandboxService {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, client: Client { name: "".into(), faults: true } }
    }

    pub(super) fn for_client(mut self, client: &str) -> Self {
        self.client.name = client.into();
        self
    }

    pub(super) fn without_faults(mut self) -> Self {
        self.client.faults = false;
        self
    }
}

impl<B> Service<Request<B>> for SandboxService
where
    B: Body + Send + 'static,
    B::Data: Send,
    B::Error: Into<BoxError>,
{
    type Response = Response<SandboxBody>;
    type Error = Disconnected;
    type Future = BoxFuture<'static, Result<Self::Response, Disconnected>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Disconnected>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let (shared, client) = (self.shared.clone(), self.client.clone());
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let body = match Limited::new(body, MAX_BODY_BYTES).collect().await {
                Ok(body) => body.to_bytes(),
                Err(error) if error.is::<LengthLimitError>() => {
                    return Ok(error_response(&Refusal::too_large(&format!("limit is {MAX_BODY_BYTES}"))));
                }
                Err(_) => return Err(Disconnected),
            };
            match Call::parse(&parts.method, &parts.uri, &parts.headers) {
                Err(refusal) => Ok(error_response(&refusal)),
                Ok(Route::Outside) => Ok(super::outside::respond(&shared.counters, &parts.uri, &parts.headers)),
                Ok(Route::Resource(call)) => handle(shared, client, Call { body, ..*call }).await,
            }
        })
    }
}

/// The combined effect of all faults that hit a request.
#[derive(Default)]
struct FaultEffects {
    refusal: Option<Refusal>,
    is_impostor: bool,
    duplicate: bool,
    lose_response: bool,
    response_delay: std::time::Duration,
    stale: Option<Hold>,
    watch: WatchFaults,
}

async fn handle(shared: Arc<Shared>, client: Client, call: Call) -> Result<Response<SandboxBody>, Disconnected> {
    let effects = evaluate_faults(&shared, &client, &call).await?;
    if effects.is_impostor {
        shared.counters.add(&call, NO_ANSWER);
        shared.taps.served(&client.name, &call, NO_ANSWER, (0, 0));
        return Ok(response(200, "application/json", SandboxBody::whole(IMPOSTOR_BODY)));
    }
    if let Some(refusal) = &effects.refusal {
        shared.counters.add(&call, refusal.code);
        shared.taps.served(&client.name, &call, refusal.code, (0, 0));
        return Ok(error_response(refusal));
    }
    if call.verb == Verb::Watch {
        return Ok(open_watch(&shared, &client, &call, effects.watch));
    }
    if effects.duplicate {
        // The first response is discarded.
        let _ = apply(&shared, &client, &call, effects.stale);
    }
    let result = apply(&shared, &client, &call, effects.stale);
    if !effects.response_delay.is_zero() {
        sleep(effects.response_delay).await;
    }
    if effects.lose_response {
        shared.counters.add(&call, NO_ANSWER);
        return Err(Disconnected);
    }
    let code = match &result {
        Ok(answer) => answer.code,
        Err(refusal) => refusal.code,
    };
    shared.counters.add(&call, code);
    Ok(match result {
        Ok(answer) => success_response(answer),
        Err(refusal) => error_response(&refusal),
    })
}

/// Finds the faults that hit a request. Delays and lost requests take effect here; the other effects are returned.
async fn evaluate_faults(shared: &Shared, client: &Client, call: &Call) -> Result<FaultEffects, Disconnected> {
    let mut effects = FaultEffects::default();
    // Read this before any delay, so that `cut_watches` also ends a watch that was requested earlier but opens later.
    effects.watch.cuts = shared.faults.cuts();
    let actions = if client.faults { shared.faults.decide(call, &client.name) } else { Vec::new() };
    for action in actions {
        match action {
            Action::Refuse(refusal) => effects.refusal = Some(refusal),
            Action::LostRequest => {
                shared.counters.add(call, NO_ANSWER);
                shared.taps.served(&client.name, call, NO_ANSWER, (0, 0));
                return Err(Disconnected);
            }
            Action::LostAnswer => effects.lose_response = true,
            Action::Delay(duration) => sleep(duration).await,
            Action::DelayAnswer(duration) => effects.response_delay += duration,
            Action::Duplicate => effects.duplicate = true,
            Action::StaleCache(hold) => effects.stale = Some(hold),
            Action::CutWatch(after) => effects.watch.cut_after = Some(after),
            Action::StallWatch => effects.watch.stalled = true,
            Action::ExpireWatch => effects.watch.expired = true,
            Action::LagWatch(lag) => effects.watch.lag = Some(lag),
            Action::Impostor => effects.is_impostor = true,
        }
    }
    Ok(effects)
}

fn apply(shared: &Shared, client: &Client, call: &Call, stale: Option<Hold>) -> Result<Answer, Refusal> {
    let (result, revisions) =
        if call.verb == Verb::List { (list(shared, call), (0, 0)) } else { write(shared, call, stale) };
    let code = result.as_ref().map_or_else(|refusal| refusal.code, |answer| answer.code);
    shared.taps.served(&client.name, call, code, revisions);
    result
}

fn list(shared: &Shared, call: &Call) -> Result<Answer, Refusal> {
    let ceiling = shared.faults.list_ceiling(call.resource, shared.clock.mono());
    let source = ceiling.map_or(ListSource::Current, ListSource::At);
    shared.read(|store| store.list(call, source, shared.clock.wall()))
}

/// Applies a request to the store. Returns the result, and the store's revision before and after.
fn write(shared: &Shared, call: &Call, stale: Option<Hold>) -> (Result<Answer, Refusal>, (u64, u64)) {
    let now = shared.clock.mono();
    shared.write(|store, moment| {
        let before = store.revision();
        let result = store.apply(call, moment);
        let after = store.revision();
        if after > before {
            // This happens under the store's lock, so that no watch can deliver the write before the hold is set.
            shared.faults.on_write(call.resource);
            if let Some(hold) = stale {
                shared.faults.hold(call.resource, before, hold, now);
            }
        }
        (result, (before, after))
    })
}

fn open_watch(shared: &Arc<Shared>, client: &Client, call: &Call, faults: WatchFaults) -> Response<SandboxBody> {
    let watch = Watch::open(shared.clone(), call.clone(), faults);
    let code = watch.as_ref().map_or_else(|refusal| refusal.code, |_| 200);
    shared.taps.served(&client.name, call, code, (0, 0));
    shared.counters.add(call, code);
    match watch {
        Ok(stream) => response(code, "application/json", SandboxBody::watch(stream)),
        Err(refusal) => error_response(&refusal),
    }
}

/// Removes duplicate warnings and limits their size and number. If they exceed [`WARNINGS_CHARS`] in total, each is
/// truncated, and those that start beyond the limit are dropped.
fn limit_warnings(warnings: Vec<String>) -> Vec<String> {
    let mut unique = deduplicate(warnings);
    if unique.iter().map(|warning| warning.chars().count()).sum::<usize>() > WARNINGS_CHARS {
        let mut total_chars = 0;
        unique.retain_mut(|warning| {
            *warning = warning.chars().take(WARNING_CHARS).collect();
            let fits = total_chars < WARNINGS_CHARS;
            total_chars += warning.chars().count();
            fits
        });
    }
    unique.truncate(MAX_WARNINGS);
    unique
}

fn success_response(answer: Answer) -> Response<SandboxBody> {
    let mut response = response(answer.code, answer.content_type, SandboxBody::whole(answer.body));
    for warning in limit_warnings(answer.warnings) {
        let quoted = warning.replace('\\', "\\\\").replace('"', "\\\"");
        if let Ok(value) = HeaderValue::try_from(format!("299 - \"{quoted}\"")) {
            response.headers_mut().append(header::WARNING, value);
        }
    }
    response
}

pub(super) fn error_response(refusal: &Refusal) -> Response<SandboxBody> {
    let body = Bytes::from(refusal.to_value().to_string());
    let mut response = response(refusal.code, "application/json", SandboxBody::whole(body));
    if let Some(after_s) = refusal.retry_after_s {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(after_s));
    }
    response
}

pub(super) fn response(code: u16, content_type: &'static str, body: SandboxBody) -> Response<SandboxBody> {
    let mut response = Response::new(body);
    *response.status_mut() = http::StatusCode::from_u16(code).unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
