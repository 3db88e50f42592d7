//! Recognizes the lines of Ruby's stack traces, which have no indentation.
//!
//! Rails writes an empty message, the exception, an empty line and the frames (`log_error` in
//! actionpack's debug_exceptions.rb). Ruby itself writes the first frame, the message and the class
//! in one line, and the further frames behind `from` (`Exception#full_message`).

/// Whether a text is a frame: `app/models/cart.rb:3:in 'pay'`.
pub(crate) fn is_frame(text: &str) -> bool {
    let text = text.trim_start_matches('\t');
    let text = text.strip_prefix("from ").unwrap_or(text);
    text.ends_with('\'')
        && text.split_once(":in ").is_some_and(|(place, method)| {
            // A frame of a library begins with its name and version: `rack (3.0.8) lib/rack.rb`.
            let place = place
                .split_once(") ")
                .filter(|(gem, _)| gem.split(' ').count() == 2)
                .map_or(place, |(_, file)| file);
            is_place(place) && !method.contains("': ")
        })
}

/// Whether a text is a file and a line. The frame of a template has no more.
pub(crate) fn is_place(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(file, line)| !file.contains(' ') && line.parse::<u32>().is_ok())
}

/// Returns the class of `ActiveRecord::RecordNotFound (no cart):`.
pub(crate) fn exception_class(line: &str) -> Option<&str> {
    let (class, message) = line.split_once(' ')?;
    (message.starts_with('(') && is_class(class)).then_some(class)
}

/// Returns the class of `app.rb:9:in 'load': no database (ConfigError)`.
fn uncaught_class(line: &str) -> Option<&str> {
    let (_, class) = line.strip_suffix(')')?.rsplit_once(" (")?;
    (line.contains(":in ") && is_class(class)).then_some(class)
}

fn is_class(name: &str) -> bool {
    let is_constant = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    name.split("::").all(is_constant)
}

/// Returns the class of the exception that a text has before its first frame.
pub(crate) fn exception_type(text: &str) -> Option<&str> {
    let first_frame = text.lines().position(is_frame)?;
    text.lines().take(first_frame).find_map(|it| exception_class(it).or(uncaught_class(it)))
}
