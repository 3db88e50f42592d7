use super::*;

/// The command with these arguments.
pub(super) fn command(arguments: &[&str]) -> SendCommand {
    #[derive(clap::Parser)]
    struct CommandLine {
        #[command(flatten)]
        command: SendCommand,
    }
    <CommandLine as clap::Parser>::parse_from(["send"].iter().chain(arguments)).command
}

#[test]
fn a_stated_service_replaces_the_derived_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().canonicalize().unwrap().join("prod_cart-0_0b1c/proxy/0.log");
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, "x").unwrap();
    let input = &input::find(std::slice::from_ref(&path)).unwrap().inputs[0];
    let pairs = |arguments: &[&str]| {
        let parameters = parameters(&command(arguments), input).into_iter();
        parameters.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
    };
    let origin = format!(
        "attr.log.file.path={} resource.k8s.namespace.name=prod resource.k8s.pod.name=cart-0 \
         resource.k8s.container.name=proxy",
        path.display()
    );
    assert_eq!(pairs(&[]), format!("default_service=cart {origin}"));
    assert_eq!(pairs(&["--service=a", "--format=raw"]), format!("service=a format=raw {origin}"));
}

#[test]
fn halves_of_a_batch_keep_its_header_its_records_and_the_numbers_of_its_lines() {
    let lines = b"2026-12-01 10:00:00 one\n a\n b\n c\n2026-12-01 10:00:01 two\n".to_vec();
    let body = LineBody { head: b"#x\n".to_vec(), lines, first_line: 10, ..LineBody::default() };
    let [first, second] = Batch::of_lines(body).halves().unwrap();
    assert_eq!(second.body, b"#x\n2026-12-01 10:00:01 two\n");
    assert_eq!((first.line_in_file(2), second.line_in_file(2)), (10, 14));
    assert!(first.halves().is_some() && second.halves().is_none());
}

/// Keeps what a reader finds.
#[derive(Default)]
pub(super) struct Collected {
    pub(super) batches: Batches,
    pub(super) rejected: Vec<(u64, String)>,
}

pub(super) type Batches = Vec<Batch>;

pub(super) trait ConcatBodies {
    fn concat_bodies(&self) -> Vec<u8>;
}

impl ConcatBodies for Batches {
    fn concat_bodies(&self) -> Vec<u8> {
        self.iter().flat_map(|batch| batch.body.clone()).collect()
    }
}

impl Sink for Collected {
    fn batch(&mut self, batch: Batch) -> anyhow::Result<()> {
        self.batches.push(batch);
        Ok(())
    }

    fn reject(&mut self, line: u64, reason: &str) {
        self.rejected.push((line, reason.to_owned()));
    }
}
