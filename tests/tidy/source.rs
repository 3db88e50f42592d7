//! Parses Rust files into tokens with line numbers. A search in plain text would also find words in
//! comments and strings.

use std::path::{Path, PathBuf};

use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};

/// A text file of the repository.
#[derive(Clone, Debug)]
pub(crate) struct Text {
    /// Relative to the root of the repository, with forward slashes.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// A token of a Rust file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    /// An identifier, a literal, `::`, or a single punctuation mark or bracket.
    pub(crate) text: String,
    pub(crate) line: usize,
    /// Whether the token is in code that is compiled for tests only.
    pub(crate) in_test: bool,
}

/// A function with a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) line: usize,
    /// Number of lines with code, from `fn` to the closing brace.
    pub(crate) code_lines: usize,
    /// Indexes of the first and the last token.
    pub(crate) tokens: (usize, usize),
}

/// A parsed Rust file.
#[derive(Clone, Debug)]
pub(crate) struct RustFile {
    pub(crate) path: String,
    pub(crate) tokens: Vec<Token>,
    pub(crate) functions: Vec<Function>,
}

impl RustFile {
    /// Parses the text of the file at `path`.
    pub(crate) fn read(path: &str, text: &str) -> Result<RustFile, String> {
        let stream: TokenStream =
            text.parse().map_err(|error| format!("{path}: invalid Rust: {error}"))?;
        let mut reader = Reader { tokens: Vec::new(), functions: Vec::new() };
        reader.read(stream, is_test_file(path));
        reader.functions.sort_by_key(|function| function.line);
        Ok(RustFile { path: path.to_owned(), tokens: reader.tokens, functions: reader.functions })
    }

    /// Number of lines with code. Tests do not count, except in files that only contain tests.
    pub(crate) fn code_lines(&self) -> usize {
        let whole_file_is_test = is_test_file(&self.path);
        lines(self.tokens.iter().filter(|token| whole_file_is_test || !token.in_test))
    }

    /// The tokens at which `path` occurs: `["fs", "rename"]` finds `std::fs::rename` and
    /// `fs::rename`.
    pub(crate) fn occurrences<'file>(
        &'file self,
        path: &'file [&'file str],
    ) -> impl Iterator<Item = (usize, &'file Token)> {
        (0..self.tokens.len())
            .filter(move |&at| self.names(at, path))
            .map(|at| (at, &self.tokens[at]))
    }

    /// The first path that begins with the crate `name`: `name::...`, `use name;`,
    /// `extern crate name`.
    pub(crate) fn names_crate(&self, name: &str) -> Option<&Token> {
        (0..self.tokens.len()).find(|&at| self.is_crate_name(at, name)).map(|at| &self.tokens[at])
    }

    fn is_crate_name(&self, at: usize, name: &str) -> bool {
        let text = |offset: isize| {
            at.checked_add_signed(offset)
                .and_then(|at| self.tokens.get(at))
                .map_or("", |token| token.text.as_str())
        };
        if self.tokens[at].text != name || text(-1) == "." {
            return false;
        }
        let is_first = text(-1) != "::" || !is_word(text(-2));
        is_first && (text(1) == "::" || text(-1) == "use" || text(-1) == "crate")
    }

    /// All paths outside of tests that begin with `crate` or `super`. `crate::{a::B, c}` is two
    /// paths.
    pub(crate) fn own_paths(&self) -> Vec<Vec<&str>> {
        let mut paths = Vec::new();
        for at in (0..self.tokens.len()).filter(|&at| !self.tokens[at].in_test) {
            let is_first = at == 0 || self.tokens[at - 1].text != "::";
            if is_first && matches!(&*self.tokens[at].text, "crate" | "super") {
                self.read_path(at, Vec::new(), &mut paths);
            }
        }
        paths
    }

    /// Parses the rest of a path from the name at index `at`. Returns the index after the path.
    fn read_path<'file>(
        &'file self,
        mut at: usize,
        mut path: Vec<&'file str>,
        paths: &mut Vec<Vec<&'file str>>,
    ) -> usize {
        let text = |at: usize| self.tokens.get(at).map_or("", |token| token.text.as_str());
        while is_word(text(at)) {
            path.push(text(at));
            if text(at + 1) != "::" {
                paths.push(path);
                return at + 1;
            }
            at += 2;
        }
        if text(at) == "{" {
            at += 1;
            while !matches!(text(at), "}" | "") {
                at = if is_word(text(at)) {
                    self.read_path(at, path.clone(), paths)
                } else {
                    at + 1
                };
            }
            return at + 1;
        }
        // `crate::*` refers to the module itself.
        paths.push(path);
        at
    }

    fn names(&self, at: usize, path: &[&str]) -> bool {
        path.iter().enumerate().all(|(index, segment)| {
            let here = at + 2 * index;
            self.tokens.get(here).is_some_and(|token| token.text == *segment)
                && (index + 1 == path.len()
                    || self.tokens.get(here + 1).is_some_and(|token| token.text == "::"))
        })
    }

    /// The innermost function around a token.
    pub(crate) fn function_around(&self, at: usize) -> Option<&Function> {
        self.functions
            .iter()
            .filter(|function| (function.tokens.0..=function.tokens.1).contains(&at))
            .max_by_key(|function| function.tokens.0)
    }
}

/// Whether a file only contains tests.
pub(crate) fn is_test_file(path: &str) -> bool {
    path.starts_with("tests/")
        || ["/tests/", "_tests/"].iter().any(|folder| path.contains(folder))
        || ["/tests.rs", "_tests.rs", "/test_store.rs"].iter().any(|name| path.ends_with(name))
}

fn is_word(text: &str) -> bool {
    text.chars().next().is_some_and(|first| first.is_alphabetic() || first == '_')
}

fn lines<'token>(tokens: impl Iterator<Item = &'token Token>) -> usize {
    let mut lines: Vec<usize> = tokens.map(|token| token.line).collect();
    lines.sort_unstable();
    lines.dedup();
    lines.len()
}

struct Reader {
    tokens: Vec<Token>,
    functions: Vec<Function>,
}

impl Reader {
    fn read(&mut self, stream: TokenStream, in_test: bool) {
        let trees: Vec<TokenTree> = stream.into_iter().collect();
        // Set by `#[cfg(test)]` and `#[test]` until the end of the item that they belong to.
        let mut item_is_test = false;
        let mut function: Option<(String, usize, usize)> = None;
        for (index, tree) in trees.iter().enumerate() {
            if is_doc_comment(&trees, index) {
                continue;
            }
            item_is_test |= is_test_attribute(&trees, index);
            let token_index = self.tokens.len();
            match tree {
                TokenTree::Group(group) => {
                    self.push(
                        open(group.delimiter()),
                        group.span_open().start().line,
                        in_test || item_is_test,
                    );
                    self.read(group.stream(), in_test || item_is_test);
                    self.push(
                        close(group.delimiter()),
                        group.span_close().start().line,
                        in_test || item_is_test,
                    );
                    if group.delimiter() == Delimiter::Brace {
                        self.end_function(function.take());
                        item_is_test = false;
                    }
                }
                TokenTree::Punct(mark) => {
                    self.push_mark(mark, in_test || item_is_test);
                    if mark.as_char() == ';' {
                        (item_is_test, function) = (false, None);
                    }
                }
                TokenTree::Ident(word) => {
                    if *word == "fn"
                        && let Some(TokenTree::Ident(name)) = trees.get(index + 1)
                    {
                        function = Some((name.to_string(), word.span().start().line, token_index));
                    }
                    self.push(&word.to_string(), word.span().start().line, in_test || item_is_test);
                }
                TokenTree::Literal(literal) => self.push(
                    &literal.to_string(),
                    literal.span().start().line,
                    in_test || item_is_test,
                ),
            }
        }
    }

    /// Makes `::` one token, so that names and `::` alternate in a path.
    fn push_mark(&mut self, mark: &proc_macro2::Punct, in_test: bool) {
        match self.tokens.last_mut() {
            Some(last) if mark.as_char() == ':' && last.text == ": " => last.text = "::".to_owned(),
            _ if mark.as_char() == ':' && mark.spacing() == Spacing::Joint => {
                self.push(": ", mark.span().start().line, in_test);
            }
            _ => self.push(&mark.as_char().to_string(), mark.span().start().line, in_test),
        }
    }

    fn push(&mut self, text: &str, line: usize, in_test: bool) {
        self.tokens.push(Token { text: text.to_owned(), line, in_test });
    }

    fn end_function(&mut self, function: Option<(String, usize, usize)>) {
        let Some((name, line, first)) = function else { return };
        let code_lines = lines(self.tokens[first..].iter());
        self.functions.push(Function {
            name,
            line,
            code_lines,
            tokens: (first, self.tokens.len() - 1),
        });
    }
}

fn is_doc_comment(trees: &[TokenTree], at: usize) -> bool {
    fn doc(tree: Option<&TokenTree>) -> bool {
        matches!(tree, Some(TokenTree::Group(group)) if first_word(&group.stream()) == "doc")
    }
    fn mark(tree: &TokenTree, expected: char) -> bool {
        matches!(tree, TokenTree::Punct(mark) if mark.as_char() == expected)
    }
    let behind_hash = at > 0 && (mark(&trees[at - 1], '#') || mark(&trees[at - 1], '!'));
    (mark(&trees[at], '#')
        && (doc(trees.get(at + 1))
            || (trees.get(at + 1).is_some_and(|tree| mark(tree, '!')) && doc(trees.get(at + 2)))))
        || (mark(&trees[at], '!') && at > 0 && mark(&trees[at - 1], '#') && doc(trees.get(at + 1)))
        || (behind_hash && doc(trees.get(at)))
}

fn is_test_attribute(trees: &[TokenTree], at: usize) -> bool {
    let behind_hash =
        at > 0 && matches!(&trees[at - 1], TokenTree::Punct(mark) if mark.as_char() == '#');
    let TokenTree::Group(group) = &trees[at] else { return false };
    let attribute = group.stream().to_string().replace(' ', "");
    behind_hash
        && (attribute == "test"
            || attribute == "cfg(test)"
            || attribute.starts_with("cfg(all(test")
            || attribute.starts_with("tokio::test"))
}

fn first_word(stream: &TokenStream) -> String {
    stream.clone().into_iter().next().map_or_else(String::new, |tree| tree.to_string())
}

fn open(delimiter: Delimiter) -> &'static str {
    match delimiter {
        Delimiter::Parenthesis => "(",
        Delimiter::Brace => "{",
        Delimiter::Bracket => "[",
        Delimiter::None => "",
    }
}

fn close(delimiter: Delimiter) -> &'static str {
    match delimiter {
        Delimiter::Parenthesis => ")",
        Delimiter::Brace => "}",
        Delimiter::Bracket => "]",
        Delimiter::None => "",
    }
}

/// Reads all files of the repository, except build outputs and installed packages. A binary file
/// has an empty text, so that links to it can be checked.
pub(crate) fn texts(root: &Path) -> Vec<Text> {
    let mut texts = Vec::new();
    let mut folders = vec![root.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder)
            .unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
        {
            let path = entry.expect("an entry of a readable folder").path();
            if path.is_dir() {
                if !is_excluded(&path) {
                    folders.push(path);
                }
            } else if path.ends_with(".git") {
                // In a linked worktree, `.git` is a file that contains a path of this machine.
            } else {
                let text = std::fs::read_to_string(&path).unwrap_or_default();
                texts.push(Text { path: relative(root, &path), text });
            }
        }
    }
    texts.sort_by(|left, right| left.path.cmp(&right.path));
    texts
}

fn is_excluded(folder: &Path) -> bool {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let is_target = folder.join("CACHEDIR.TAG").exists();
    let is_output = name == "dist" && !folder.ends_with("deploy/dist");
    is_target || is_output || matches!(&*name, ".git" | "target" | "node_modules")
}

fn relative(root: &Path, path: &Path) -> String {
    let relative: PathBuf = path.strip_prefix(root).unwrap_or(path).components().collect();
    relative.to_string_lossy().replace('\\', "/")
}
