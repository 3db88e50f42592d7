//! Reads the pod, namespace and container of a log from the paths that the kubelet gives it.
//!
//! The sources are `BuildContainerLogsDirectory` and `logSymlink` in Kubernetes,
//! `pkg/kubelet/kuberuntime`. The names of pods, namespaces and containers have no underscore.

use std::path::Path;

use needle_ingest::workload_of;
use serde::{Deserialize, Serialize};

/// The static pods of a control plane, whatever their node is named.
const STATIC_PODS: [&str; 5] =
    ["etcd", "kube-apiserver", "kube-controller-manager", "kube-proxy", "kube-scheduler"];

/// The container of a pod that writes a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pod {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) container: String,
}

impl Pod {
    /// The pod of a file in the layout of `/var/log/pods` or `/var/log/containers`.
    pub(super) fn of_path(path: &Path) -> Option<Pod> {
        let pod = Pod::of_log(path).or_else(|| Pod::of_link(path))?;
        let is_name = |name: &&String| {
            let is_allowed = |c: char| matches!(c, 'a'..='z' | '0'..='9' | '-' | '.');
            !name.is_empty() && name.chars().all(is_allowed)
        };
        [&pod.namespace, &pod.name, &pod.container].iter().all(is_name).then_some(pod)
    }

    /// What the pod belongs to, as for the lines of `kubectl logs --prefix`. The name of a static
    /// pod ends with that of its node (`generatePodName` in `pkg/kubelet/config`).
    pub(super) fn service(&self) -> String {
        let rest = self.name.strip_prefix(&self.container).and_then(|rest| rest.strip_prefix('-'));
        let is_static = rest.is_some_and(|node| {
            let is_host = node.starts_with("ip-") || node.contains('.');
            is_host || self.namespace == "kube-system" && STATIC_PODS.contains(&&*self.container)
        });
        if is_static { self.container.clone() } else { workload_of(&self.name).to_owned() }
    }

    /// `NAMESPACE_POD_UID/CONTAINER/RESTARTS.log`, and its rotated files.
    fn of_log(path: &Path) -> Option<Pod> {
        let mut names = path.iter().rev().map(|name| name.to_str());
        let (file, container, folder) = (names.next()??, names.next()??, names.next()??);
        file.split_once(".log")?.0.parse::<u32>().ok()?;
        let [namespace, name, uid] = folder.split('_').collect::<Vec<_>>().try_into().ok()?;
        let is_in_pods = names.next() == Some(Some("pods"));
        (is_in_pods || is_hex(&uid.replace('-', ""))).then(|| Pod::new(namespace, name, container))
    }

    /// `POD_NAMESPACE_CONTAINER-ID.log`. The id has 64 digits, or fewer if the name is too long.
    fn of_link(path: &Path) -> Option<Pod> {
        const ID_DIGITS_MIN: usize = 12;
        let (names, id) = path.file_name()?.to_str()?.strip_suffix(".log")?.rsplit_once('-')?;
        let [name, namespace, container] = names.split('_').collect::<Vec<_>>().try_into().ok()?;
        let is_in_containers = path.parent().is_some_and(|folder| folder.ends_with("containers"));
        let is_id = id.len() >= ID_DIGITS_MIN && id.contains(char::is_alphabetic);
        (is_hex(id) && (is_id || is_in_containers)).then(|| Pod::new(namespace, name, container))
    }

    fn new(namespace: &str, name: &str, container: &str) -> Pod {
        Pod { namespace: namespace.into(), name: name.into(), container: container.into() }
    }
}

fn is_hex(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_paths_of_the_kubelet_name_a_pod() {
        let pod = Some(Pod::new("prod", "cart-7d9f8b6c4-x2x8q", "istio-proxy"));
        let link = format!("x/cart-7d9f8b6c4-x2x8q_prod_istio-proxy-{}.log", "ab12".repeat(16));
        for (path, expected) in [
            ("/var/log/pods/prod_cart-7d9f8b6c4-x2x8q_0b1c-77/istio-proxy/0.log", &pod),
            ("prod_cart-7d9f8b6c4-x2x8q_0b1c/istio-proxy/12.log.20261201-100000.gz", &pod),
            (&link, &pod),
            ("/var/log/my_web_shop/cart/0.log", &None),
            ("/var/log/prod_cart_0b1c/cart/app.log", &None),
            ("/var/log/my_web_shop-20261201100000.log", &None),
        ] {
            assert_eq!(&Pod::of_path(Path::new(path)), expected, "{path}");
        }
        assert_eq!(pod.as_ref().map(Pod::service).as_deref(), Some("cart"));
    }

    #[test]
    fn the_service_of_a_static_pod_has_no_node() {
        for (namespace, name, container, service) in [
            (
                "kube-system",
                "kube-apiserver-ip-10-0-1-5.ec2.internal",
                "kube-apiserver",
                "kube-apiserver",
            ),
            ("kube-system", "etcd-minikube", "etcd", "etcd"),
            ("edge", "haproxy-node1.example.org", "haproxy", "haproxy"),
            ("prod", "cart-api-7d9f8b6c4-x2x8q", "cart", "cart-api"),
            ("prod", "etcd-backup-0", "etcd", "etcd-backup"),
        ] {
            assert_eq!(Pod::new(namespace, name, container).service(), service);
        }
    }
}
