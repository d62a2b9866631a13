//! A mutating admission webhook on loopback, served with the control plane's certificate.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_util::task::TaskTracker;

use crate::support::controlplane::ControlPlane;

/// The operations of a JSON patch, or the message of a denial.
pub(crate) type Decision = Result<Value, &'static str>;

/// The label that selects a namespace for the webhook of that name.
pub(crate) const LABEL: &str = "webhook";

impl ControlPlane {
    /// Calls `admit` with each create and update of `resources` (such as `jobs,pods`) in the namespaces labelled with
    /// `name`, and waits until the API server does so. A timeout admits the request unchanged.
    pub(crate) async fn add_webhook<F>(
        &self,
        name: &str,
        resources: &str,
        admit: impl Fn(Value) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Decision> + Send,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/", listener.local_addr().unwrap());
        let certificate = CertificateDer::from_pem_file(self.path("server.crt")).unwrap();
        let key = PrivateKeyDer::from_pem_file(self.path("server.key")).unwrap();
        let config =
            crate::support::tls::server().with_no_client_auth().with_single_cert(vec![certificate], key).unwrap();
        let (acceptor, admit, tasks) = (TlsAcceptor::from(Arc::new(config)), Arc::new(admit), TaskTracker::new());
        tasks.clone().spawn(async move {
            while let Ok((tcp, _)) = listener.accept().await {
                let (acceptor, admit) = (acceptor.clone(), admit.clone());
                tasks.spawn(async move {
                    let service = service_fn(|request| respond(request, &*admit));
                    http1::Builder::new()
                        .serve_connection(TokioIo::new(acceptor.accept(tcp).await.ok()?), service)
                        .await
                        .ok()
                });
            }
        });
        let rule = |resource| json!({"apiGroups": ["*"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": [resource]});
        let webhook = json!({
            "name": format!("{name}.example.com"),
            "clientConfig": {"url": url, "caBundle": BASE64_STANDARD.encode(std::fs::read(self.path("ca.crt")).unwrap())},
            "rules": Vec::from_iter(resources.split(',').chain(["secrets"]).map(rule)),
            "namespaceSelector": {"matchLabels": {LABEL: name}},
            "admissionReviewVersions": ["v1"], "sideEffects": "None", "failurePolicy": "Ignore", "timeoutSeconds": 10,
        });
        let (api, kind) = ("admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration");
        self.send(
            "create",
            &json!({"apiVersion": api, "kind": kind, "metadata": {"name": name}, "webhooks": [webhook]}),
        );
        let namespace = format!("{name}-probe");
        self.send(
            "create",
            &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": {LABEL: name}}}),
        );
        let probe = ["create", "secret", "generic", "probe", "--dry-run=server", "-n", &namespace];
        self.eventually("kube-apiserver", "the webhook", || (!self.kubectl(&probe).status.success()).then_some(()))
            .await;
    }
}

/// Secrets are denied, which shows that the webhook is in effect.
async fn respond<F>(request: Request<Incoming>, admit: &impl Fn(Value) -> F) -> hyper::Result<Response<String>>
where
    F: Future<Output = Decision>,
{
    let mut review: Value = serde_json::from_slice(&request.into_body().collect().await?.to_bytes()).unwrap();
    let request = review["request"].take();
    let uid = request["uid"].clone();
    let decision = if request["kind"]["kind"] == "Secret" { Err("probe") } else { admit(request).await };
    review["response"] = match decision {
        Ok(patch) => {
            json!({"uid": uid, "allowed": true, "patchType": "JSONPatch", "patch": BASE64_STANDARD.encode(patch.to_string())})
        }
        Err(message) => json!({"uid": uid, "allowed": false, "status": {"message": message}}),
    };
    Ok(Response::new(review.to_string()))
}
