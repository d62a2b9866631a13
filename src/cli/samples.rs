//! The sample manifests of `config/samples`, which `sandbox` creates by default. They are compiled into the binary, so
//! that the command works in any directory.

use std::path::Path;

use crate::manifest::Manifests;

macro_rules! sample {
    ($name:literal) => {
        ($name, include_str!(concat!("../../config/samples/", $name)))
    };
}

/// The name and the text of each file, in the order in which their objects are created.
const SAMPLES: [(&str, &str); 10] = [
    sample!("00-namespaces.yaml"),
    sample!("allow-metrics.yaml"),
    sample!("daily-etl.yaml"),
    sample!("failing-probe.yaml"),
    sample!("forbid-backup.yaml"),
    sample!("gpu-training.yaml"),
    sample!("invalid-minute.yaml"),
    sample!("replace-report.yaml"),
    sample!("suspended-cleanup.yaml"),
    sample!("zone-newsletter.yaml"),
];

/// Parses all samples.
pub(super) fn read() -> Manifests {
    let mut all = Manifests::default();
    for (name, text) in SAMPLES {
        all.add_text(&Path::new("config/samples").join(name), text);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_has_every_sample_file_in_order() {
        let mut on_disk: Vec<String> = std::fs::read_dir("config/samples")
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| name.ends_with(".yaml"))
            .collect();
        on_disk.sort();
        assert_eq!(SAMPLES.map(|(name, _)| name).to_vec(), on_disk);
        assert!(read().errors.is_empty());
        assert!(read().objects.len() >= on_disk.len());
    }
}
