//! Test helpers for `cluster`: a scripted API [`Server`], canned responses, and [`Thing`], a minimal object for caches.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures::channel::mpsc;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use kube::Client;
use kube::client::Body;
use serde::Deserialize;
use tower::BoxError;

use super::reflector::Cached;
use crate::model::{ObjectKey, Uid};

/// An object of a made-up kind, with only the fields that a store needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Thing {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) version: Box<str>,
    pub(crate) owner: Option<Uid>,
}

impl Thing {
    /// An object whose uid is `uid-<name>`.
    pub(crate) fn new(namespace: &str, name: &str, version: &str) -> Self {
        Self {
            key: ObjectKey::new(namespace, name),
            uid: format!("uid-{name}").into(),
            version: version.into(),
            owner: None,
        }
    }

    pub(crate) fn owned_by(self, uid: &str) -> Self {
        Self { owner: Some(uid.to_owned().into()), ..self }
    }

    /// Decodes the JSON that [`thing_json`] writes. Fails if the object has a field named `bad`.
    pub(crate) fn decode(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Wire {
            metadata: Meta,
            bad: Option<bool>,
        }
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Meta {
            namespace: String,
            name: String,
            uid: String,
            resource_version: String,
        }
        let wire: Wire = serde_json::from_str(text).map_err(|e| e.to_string())?;
        if wire.bad.is_some() {
            return Err("field bad: is set".into());
        }
        let m = wire.metadata;
        Ok(Self { uid: m.uid.into(), ..Self::new(&m.namespace, &m.name, &m.resource_version) })
    }
}

impl Cached for Thing {
    const UNOWNED_ARE_INDEXED: bool = true;

    fn key(&self) -> &ObjectKey {
        &self.key
    }
    fn uid(&self) -> &Uid {
        &self.uid
    }
    fn resource_version(&self) -> &str {
        &self.version
    }
    fn owner(&self) -> Option<&Uid> {
        self.owner.as_ref()
    }
}

/// JSON of a thing in namespace `ns`.
pub(crate) fn thing_json(name: &str, uid: &str, version: &str) -> String {
    format!(r#"{{"metadata":{{"namespace":"ns","name":"{name}","uid":"{uid}","resourceVersion":"{version}"}}}}"#)
}

/// A body that yields what is sent into the channel, and ends when the sender is dropped.
pub(crate) fn channel_body() -> (mpsc::UnboundedSender<Result<Bytes, BoxError>>, ServerBody) {
    let (send, receive) = mpsc::unbounded();
    (send, StreamBody::new(receive.map(|chunk: Result<Bytes, BoxError>| chunk.map(Frame::data)).boxed()))
}

pub(crate) type ServerBody = StreamBody<futures::stream::BoxStream<'static, Result<Frame<Bytes>, BoxError>>>;

/// A body of fixed chunks.
pub(crate) fn fixed_body(chunks: &[&str]) -> ServerBody {
    let (send, body) = channel_body();
    for chunk in chunks {
        send.unbounded_send(Ok(Bytes::copy_from_slice(chunk.as_bytes()))).unwrap();
    }
    body
}

/// A response body of fixed chunks, as the client receives it.
pub(crate) async fn body_of(chunks: &[&str]) -> Body {
    let server = Server::default();
    let body = fixed_body(chunks);
    server.respond_once(move |_| reply(200, body));
    server.client().send(Request::get("/").body(Body::empty()).unwrap()).await.unwrap().into_body()
}

/// The server's response to one request. It may be delayed, or be a connection error.
pub(crate) type Reply = BoxFuture<'static, Result<Response<ServerBody>, BoxError>>;

/// An immediate response.
pub(crate) fn reply(code: u16, body: ServerBody) -> Reply {
    futures::future::ready(Ok(Response::builder().status(code).body(body).unwrap())).boxed()
}

/// An immediate error response with a `Status` body, and a `Retry-After` header unless `retry_after_s` is zero.
pub(crate) fn rejection(code: u16, reason: &str, retry_after_s: u64) -> Reply {
    let status = format!(
        r#"{{"kind":"Status","code":{code},"reason":"{reason}","message":"refused: {reason}","details":{{"name":"n"}}}}"#
    );
    let mut response = Response::builder().status(code);
    if retry_after_s > 0 {
        response = response.header("retry-after", retry_after_s);
    }
    futures::future::ready(Ok(response.body(fixed_body(&[&status])).unwrap())).boxed()
}

/// A connection error instead of a response.
pub(crate) fn connection_reset() -> Reply {
    futures::future::ready(Err("connection reset by peer".into())).boxed()
}

/// A response that never arrives.
pub(crate) fn no_response() -> Reply {
    futures::future::pending().boxed()
}

/// A request that the server has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedRequest {
    pub(crate) method: String,
    pub(crate) uri: String,
    pub(crate) body: String,
}

type ScriptedResponse = Box<dyn FnOnce(&ReceivedRequest) -> Reply + Send>;

type DefaultHandler = Box<dyn FnMut(&ReceivedRequest) -> Reply + Send>;

/// A fake API server. Each request gets the next scripted response. When the script is used up, the default handler
/// responds; without one, the request hangs.
#[derive(Clone, Default)]
pub(crate) struct Server {
    replies: Arc<Mutex<VecDeque<ScriptedResponse>>>,
    default_handler: Arc<Mutex<Option<DefaultHandler>>>,
    requests: Arc<Mutex<Vec<ReceivedRequest>>>,
}

impl Server {
    /// Appends the response to one request to the script.
    pub(crate) fn respond_once(&self, respond: impl FnOnce(&ReceivedRequest) -> Reply + Send + 'static) {
        self.replies.lock().unwrap().push_back(Box::new(respond));
    }

    /// Sets the handler for requests that arrive when the script is used up.
    pub(crate) fn respond_by_default(&self, respond: impl FnMut(&ReceivedRequest) -> Reply + Send + 'static) {
        *self.default_handler.lock().unwrap() = Some(Box::new(respond));
    }

    /// The requests received so far.
    pub(crate) fn requests(&self) -> Vec<ReceivedRequest> {
        self.requests.lock().unwrap().clone()
    }

    /// The method and URI of each request received so far.
    pub(crate) fn uris(&self) -> Vec<String> {
        self.requests().iter().map(|s| format!("{} {}", s.method, s.uri)).collect()
    }

    /// A client of this server.
    pub(crate) fn client(&self) -> Client {
        let server = self.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let server = server.clone();
            async move { server.serve(request).await }
        });
        Client::new(service, "default")
    }

    async fn serve(&self, request: Request<Body>) -> Result<Response<ServerBody>, BoxError> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let received = ReceivedRequest {
            method: head.method.to_string(),
            uri: head.uri.to_string(),
            body: String::from_utf8(body.to_vec())?,
        };
        self.requests.lock().unwrap().push(received.clone());
        let script = self.replies.lock().unwrap().pop_front();
        let reply = match script {
            Some(script) => script(&received),
            None => {
                self.default_handler.lock().unwrap().as_mut().map_or_else(no_response, |handler| handler(&received))
            }
        };
        reply.await
    }
}

/// Lets every task that can run do so, without moving paused time.
pub(crate) async fn settle() {
    for _ in 0..200 {
        tokio::task::yield_now().await;
    }
}
