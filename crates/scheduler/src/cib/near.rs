//! Suggests similar names when the user has typed an unknown one. Error messages about resources,
//! nodes and options append the suggestions.

/// Maximum number of suggestions.
const SUGGESTIONS_MAX: usize = 4;
/// Minimum similarity, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.6;

/// Returns a suffix for an error message that lists the `known` names most similar to `name`, such
/// as `; similar: web, web2`. Returns an empty string if no name is similar.
pub fn suggest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let similarity = |known: &str| {
        // Also compare without the first word, so that `timeout` finds `stonith-timeout`.
        let words = known.split_once('-').map_or(known, |(_, words)| words);
        let like = |text: &str| strsim::jaro_winkler(&text.to_lowercase(), &name.to_lowercase());
        let is_inside = !name.is_empty() && known.contains(name);
        if is_inside {
            1.0
        } else {
            like(known).max(like(words))
        }
    };
    let mut near: Vec<(f64, &str)> = known
        .into_iter()
        .map(|known| (similarity(known), known))
        .filter(|(similarity, _)| *similarity > SIMILARITY_MIN)
        .collect();
    near.sort_by(|one, other| other.0.total_cmp(&one.0).then(one.1.cmp(other.1)));
    let near: Vec<&str> = near
        .into_iter()
        .take(SUGGESTIONS_MAX)
        .map(|(_, known)| known)
        .collect();
    if near.is_empty() {
        String::new()
    } else {
        format!("; similar: {}", near.join(", "))
    }
}
