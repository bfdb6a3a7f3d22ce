//! A helper that compares findings with their snapshot, which is stored beside the input file.

use std::path::Path;

/// Compares a text with the file of this name and the extension `snap`.
pub(crate) fn compare(path: &Path, found: &str) {
    let name = path.file_stem().expect("a file").to_string_lossy();
    insta::with_settings!({
        snapshot_path => path.parent().expect("a folder"),
        prepend_module_to_snapshot => false,
        omit_expression => true,
    }, {
        insta::assert_snapshot!(&*name, found);
    });
}
