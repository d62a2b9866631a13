//! Finds the cluster: merges kubeconfig files and selects a context as kubectl does.
//!
//! As in client-go, an empty string is the same as an absent field. No error quotes a kubeconfig: any line may hold a
//! token.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf, is_separator};

use http::Uri;
use kube::Config;
use kube::config::{AuthInfo, Cluster, Context, ExecAuthCluster, Kubeconfig, KubeconfigError};
use kubeconfig_yaml::Error as YamlError;
use secrecy::ExposeSecret;
use tower::BoxError;

use super::{StackError, certificate, proxy};

/// Looks up an environment variable.
pub(super) type Variables<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// How a command selects its cluster. The default behaves like kubectl without flags.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConfigSource<'a> {
    /// The only file to read. Default: the files in `KUBECONFIG`, else `~/.kube/config`.
    pub kubeconfig: Option<&'a Path>,
    /// Overrides `current-context`.
    pub context: Option<&'a str>,
    /// Overrides the context's cluster. With it, no context is required.
    pub cluster: Option<&'a str>,
    /// Overrides the context's user.
    pub user: Option<&'a str>,
    /// Overrides the server's address. With it, no kubeconfig is required.
    pub server: Option<&'a Uri>,
    /// Try the Pod's service account before the default files, as controllers do. kubectl tries it after them.
    pub prefer_service_account: bool,
}

impl ConfigSource<'_> {
    /// The configuration of the selected cluster, with the proxy that applies to its server.
    ///
    /// # Errors
    /// [`StackError::Kubeconfig`], [`StackError::NoCluster`] or [`StackError::Proxy`].
    pub fn load(self) -> Result<Config, StackError> {
        let variables: Variables<'_> = &|name| std::env::var_os(name);
        let home = if cfg!(windows) { windows_home(variables) } else { None };
        self.load_in(variables, home.or_else(std::env::home_dir), Config::incluster().ok())
    }

    /// Like [`Self::load`], with the environment passed in. `pod` is the in-cluster configuration, if there is one.
    fn load_in(
        mut self,
        variables: Variables<'_>,
        home: Option<PathBuf>,
        pod: Option<Config>,
    ) -> Result<Config, StackError> {
        for name in [&mut self.context, &mut self.cluster, &mut self.user] {
            name.take_if(|name| name.is_empty());
        }
        let mut config = match pod {
            Some(pod) if self.prefer_service_account && !self.is_explicit() => pod,
            pod => match self.read(&self.files(variables, home))? {
                Some(config) => config,
                None => pod
                    .or_else(|| self.server.cloned().map(Config::new))
                    .ok_or(StackError::NoCluster(KubeconfigError::CurrentContextNotSet))?,
            },
        };
        if let Some(server) = self.server {
            config.cluster_url = server.clone();
        }
        if config.proxy_url.is_none() {
            config.proxy_url = proxy::from_environment(&config.cluster_url, variables)?;
        }
        Ok(config)
    }

    /// Whether the user named a file, context, cluster or user. Then there must be no fallback to another cluster.
    fn is_explicit(&self) -> bool {
        self.kubeconfig.is_some() || self.context.or(self.cluster).or(self.user).is_some()
    }

    fn files(&self, variables: Variables<'_>, home: Option<PathBuf>) -> Vec<PathBuf> {
        match (self.kubeconfig, variables("KUBECONFIG").filter(|list| !list.is_empty())) {
            (Some(path), _) => vec![path.to_owned()],
            (None, Some(list)) => std::env::split_paths(&list).filter(|path| !path.as_os_str().is_empty()).collect(),
            (None, None) => home.iter().map(|home| default_file(home)).collect(),
        }
    }

    /// Merges `files` and selects the context. Returns `None` if the default files select none.
    fn read(&self, files: &[PathBuf]) -> Result<Option<Config>, StackError> {
        let mut merged = Kubeconfig::default();
        for path in files {
            let mut next = match Kubeconfig::read_from(path) {
                Err(KubeconfigError::ReadConfig(error, _))
                    if error.kind() == ErrorKind::NotFound && self.kubeconfig.is_none() =>
                {
                    continue;
                }
                next => next.map_err(|error| unreadable(path, error))?,
            };
            unset_empty([&mut next.current_context, &mut next.kind, &mut next.api_version]);
            merged = merged.merge(next).map_err(|error| unreadable(path, error))?;
        }
        let selected = match self.context.or(merged.current_context.as_deref()) {
            Some(context) => self.select(&merged, Some(context)),
            None if self.cluster.is_some() || self.user.is_some() && self.server.is_some() => {
                self.select(&merged, None)
            }
            None if self.is_explicit() => Err("current-context is not set: choose a context with --context".into()),
            None => return Ok(None),
        };
        let names: Vec<_> = files.iter().map(|path| path.display().to_string()).collect();
        selected.map(Some).map_err(|source| StackError::Kubeconfig { path: names.join(", "), source })
    }

    /// Builds the configuration for the context `name`. kube's own conversion is not used, because it drops the path of
    /// the CA file and applies `HTTPS_PROXY` to every server.
    fn select(&self, all: &Kubeconfig, name: Option<&str>) -> Result<Config, BoxError> {
        let contexts = all.contexts.iter().map(|entry| (&entry.name, &entry.context));
        let context: Context = name.map(|name| find("context", name, contexts)).transpose()?.unwrap_or_default();
        let clusters = all.clusters.iter().map(|entry| (&entry.name, &entry.cluster));
        let cluster_name = self.cluster.or(name.map(|_| &*context.cluster));
        let mut cluster = cluster_name.map(|name| find("cluster", name, clusters)).transpose()?.unwrap_or_default();
        cluster.server = self.server.map(Uri::to_string).or(cluster.server);
        let users = all.auth_infos.iter().map(|entry| (&entry.name, &entry.auth_info));
        let user = match self.user {
            Some(name) => find("user", name, users)?,
            None => context.user.as_ref().and_then(|name| find("user", name, users).ok()).unwrap_or_default(),
        };
        let mut config =
            config_of(cluster, user).map_err(|why| format!("cluster {:?}: {why}", cluster_name.unwrap_or_default()))?;
        if let Some(namespace) = context.namespace.clone().filter(|namespace| !namespace.is_empty()) {
            config.default_namespace = namespace;
        }
        Ok(config)
    }
}

fn find<'a, T: Clone + Default + 'a>(
    kind: &str,
    name: &str,
    entries: impl Iterator<Item = (&'a String, &'a Option<T>)> + Clone,
) -> Result<T, String> {
    let found = entries.clone().find(|(known, _)| *known == name).map(|(_, entry)| entry.clone().unwrap_or_default());
    let known = || entries.map(|(known, _)| known).collect::<Vec<_>>();
    found.ok_or_else(|| format!("{kind} {name:?} does not exist; the {kind}s are {:?}", known()))
}

fn default_file(home: &Path) -> PathBuf {
    home.join(".kube").join("config")
}

/// The first home directory that has a kubeconfig, in kubectl's order. Any other could select a different cluster.
fn windows_home(variables: Variables<'_>) -> Option<PathBuf> {
    let value = |name| variables(name).filter(|value| !value.is_empty());
    let on_drive = ["HOMEDRIVE", "HOMEPATH"].into_iter().map(value).collect();
    let homes = [value("HOME"), on_drive, value("USERPROFILE")];
    homes.into_iter().flatten().map(PathBuf::from).find(|home| default_file(home).exists())
}

fn config_of(mut cluster: Cluster, mut user: AuthInfo) -> Result<Config, BoxError> {
    normalize(&mut cluster, &mut user);
    let loaded = ExecAuthCluster::try_from(&cluster)?;
    let server = cluster.server.ok_or("server is not set")?;
    let mut config = Config::new(server.parse().map_err(|why| format!("server is not a URL: {why}"))?);
    if let Some(pem) = &loaded.certificate_authority_data {
        let roots = certificate::from_pem(pem).map_err(|why| format!("certificate-authority: {why}"))?;
        config.root_cert = Some(roots.iter().map(|root| root.to_vec()).collect());
    }
    if cluster.certificate_authority_data.is_none() {
        config.root_cert_file = cluster.certificate_authority.map(PathBuf::from);
    }
    config.proxy_url = cluster.proxy_url.map(|url| url.parse()).transpose().map_err(|_| "proxy-url is not a URL")?;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name = cluster.tls_server_name;
    if let Some(exec) = user.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(loaded);
    }
    config.auth_info = user;
    Ok(config)
}

/// Unsets empty fields, and removes white space from the base64 of the CA.
fn normalize(cluster: &mut Cluster, user: &mut AuthInfo) {
    if let Some(base64) = &mut cluster.certificate_authority_data {
        base64.retain(|c| !c.is_ascii_whitespace());
    }
    unset_empty([&mut cluster.server, &mut cluster.proxy_url, &mut cluster.tls_server_name]);
    unset_empty([&mut cluster.certificate_authority_data, &mut user.client_certificate_data]);
    unset_empty([&mut user.username, &mut user.impersonate, &mut user.impersonate_uid]);
    for secret in [&mut user.token, &mut user.password, &mut user.client_key_data] {
        secret.take_if(|secret| secret.expose_secret().is_empty());
    }
    for path in
        [&mut cluster.certificate_authority, &mut user.client_certificate, &mut user.client_key, &mut user.token_file]
    {
        // kube has already joined an empty path to the directory of the kubeconfig.
        path.take_if(|path| path.is_empty() || path.ends_with(is_separator));
    }
}

fn unset_empty<const N: usize>(fields: [&mut Option<String>; N]) {
    for field in fields {
        field.take_if(|text| text.is_empty());
    }
}

/// The error for a file that cannot be loaded. A parse error is reduced to its kind and line number, because its text
/// may quote a token.
fn unreadable(path: &Path, source: KubeconfigError) -> StackError {
    let source: BoxError = match source {
        KubeconfigError::Parse(error) => {
            let line = error.location().map_or(0, |location| location.line());
            match error.without_snippet() {
                // kubectl accepts these two.
                YamlError::SerdeMissingField { field: "cluster", .. } => format!(
                    "the context at line {line} has no cluster: add one, or remove the context with \
                     `kubectl config delete-context NAME`"
                ),
                YamlError::DuplicateMappingKey { .. } => {
                    format!("line {line} repeats a key: remove one of the two (kubectl uses the later one)")
                }
                _ => format!("it is not a valid kubeconfig: see line {line}"),
            }
            .into()
        }
        source => source.into(),
    };
    StackError::Kubeconfig { path: path.display().to_string(), source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::failure::transport_failure;

    const CLUSTERS: &str = "
current-context: a
clusters:
- {name: a, cluster: {server: 'https://a.test'}}
- {name: b, cluster: {server: 'https://b.test', proxy-url: 'http://own.test'}}
contexts: [{name: a, context: {cluster: a}}, {name: b, context: {cluster: b}}]";

    /// Loads inside a Pod, with `files` in `KUBECONFIG` after one that does not exist.
    fn load(source: ConfigSource<'_>, files: &[&str]) -> Result<Config, String> {
        let directory = tempfile::tempdir().unwrap();
        let paths: Vec<_> = (0..=files.len()).map(|n| directory.path().join(format!("file-{n}"))).collect();
        for (path, text) in paths[1..].iter().zip(files) {
            std::fs::write(path, text).unwrap();
        }
        let variables = |name: &str| match name {
            "KUBECONFIG" => std::env::join_paths(&paths).ok(),
            "HTTPS_PROXY" => Some("http://proxy.test".into()),
            "NO_PROXY" => Some("b.test".into()),
            _ => None,
        };
        let pod = Config::new(Uri::from_static("https://pod.test"));
        source.load_in(&variables, None, Some(pod)).map_err(|error| transport_failure(&error).message.to_string())
    }

    fn context(name: &str) -> ConfigSource<'_> {
        ConfigSource { context: Some(name), prefer_service_account: true, ..ConfigSource::default() }
    }

    #[test]
    fn on_windows_the_first_home_with_a_kubeconfig_wins() {
        let drive = tempfile::tempdir().unwrap();
        let variables = |name: &str| match name {
            "HOMEDRIVE" => Some(drive.path().into()),
            "HOMEPATH" => Some("/HOMEPATH".into()),
            name => Some(drive.path().join(name).into()),
        };
        assert_eq!(windows_home(&variables), None);
        for name in ["USERPROFILE", "HOMEPATH", "HOME"] {
            let home = drive.path().join(name);
            std::fs::create_dir_all(home.join(".kube")).unwrap();
            std::fs::write(home.join(".kube/config"), "").unwrap();
            assert_eq!(windows_home(&variables), Some(home));
        }
    }

    #[test]
    fn the_first_current_context_that_is_not_empty_wins() {
        let config = load(ConfigSource::default(), &["", "current-context: ''", "current-context: b", CLUSTERS]);
        assert_eq!(config.unwrap().cluster_url, "https://b.test/");
    }

    #[test]
    fn the_service_account_is_first_for_controllers_and_last_for_clients() {
        assert_eq!(load(context(""), &[CLUSTERS]).unwrap().cluster_url, "https://pod.test/");
        assert_eq!(load(context("b"), &[CLUSTERS]).unwrap().cluster_url, "https://b.test/");
        assert_eq!(load(ConfigSource::default(), &[CLUSTERS]).unwrap().cluster_url, "https://a.test/");
        assert_eq!(load(ConfigSource::default(), &[]).unwrap().cluster_url, "https://pod.test/");
        assert!(matches!(ConfigSource::default().load_in(&|_| None, None, None), Err(StackError::NoCluster(_))));
    }

    #[test]
    fn an_unknown_context_or_a_broken_file_never_selects_another_cluster() {
        let error = load(context("c"), &[CLUSTERS]).unwrap_err();
        assert!(error.ends_with(r#"context "c" does not exist; the contexts are ["a", "b"]"#), "{error}");
        assert!(load(context("c"), &[]).is_err());
        let error = load(ConfigSource::default(), &[CLUSTERS, "users: ["]).unwrap_err();
        assert!(error.contains("file-2 cannot be used"), "{error}");
    }

    #[test]
    fn cluster_and_user_override_the_context_and_must_exist() {
        let users = "users: [{name: ada, user: {username: ada}}]";
        let source = |cluster, user| ConfigSource { cluster, user, ..ConfigSource::default() };
        for clusters in [CLUSTERS, &CLUSTERS.replace("current-context: a", "")] {
            let config = load(source(Some("b"), Some("ada")), &[clusters, users]).unwrap();
            assert_eq!(config.cluster_url, "https://b.test/");
            assert_eq!(config.auth_info.username.unwrap(), "ada");
        }
        let error = |source| load(source, &[CLUSTERS, users]).unwrap_err();
        assert!(error(source(Some("c"), None)).ends_with(r#"the clusters are ["a", "b"]"#));
        assert!(error(source(None, Some("bo"))).ends_with(r#"user "bo" does not exist; the users are ["ada"]"#));
        assert!(load(source(None, Some("ada")), &[users]).is_err(), "it must not use the service account");
    }

    #[test]
    fn no_proxy_applies_to_the_final_server_and_not_to_proxy_url() {
        let proxy = |source| load(source, &[CLUSTERS]).unwrap().proxy_url;
        let server = Uri::from_static("https://b.test");
        assert_eq!(proxy(context("a")).unwrap(), "http://proxy.test/");
        assert_eq!(proxy(context("b")).unwrap(), "http://own.test/");
        assert_eq!(proxy(ConfigSource { server: Some(&server), ..context("a") }), None);
    }

    #[test]
    fn empty_fields_are_unset() {
        let file = "
clusters: [{name: a, cluster: {server: 'https://a.test', certificate-authority: '', tls-server-name: ''}}]
users: [{name: a, user: {token: '', tokenFile: '', client-key: '', client-certificate-data: '', as: ''}}]
contexts: [{name: a, context: {cluster: a, user: a, namespace: ''}}]";
        let config = load(context("a"), &[file]).unwrap();
        assert_eq!(serde_json::to_string(&config.auth_info).unwrap(), "{}");
        assert_eq!((config.root_cert, config.tls_server_name, &*config.default_namespace), (None, None, "default"));
    }
}
