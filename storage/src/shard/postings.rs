//! Collects terms and the rows with them while a shard is built.
//!
//! A term in a large share of the rows does not narrow a search: nearly every page has it, and its
//! rows would be most of the index. Such a frequent term is written without rows, and a search for
//! it scans the columns.

use indexmap::IndexSet;
use tantivy::postings::InvertedIndexSerializer;
use tantivy::schema::Field;

/// A term in more than one of this many rows is frequent.
const FREQUENT_SHARE: usize = 64;
/// But it must be in at least this many rows (few in tests, so that small shards have frequent
/// terms too).
const FREQUENT_ROWS_MIN: usize = if cfg!(test) { 3 } else { 64 };

/// The place of a term among those of a shard.
#[derive(Clone, Copy)]
pub(super) struct TermNumber(u32);

/// The words of a shard.
pub(super) struct Postings {
    frequent_rows: u32,
    terms: IndexSet<Box<str>, ahash::RandomState>,
    counts: Vec<TermCounts>,
    /// Terms and rows, sorted by row; for a frequent term only the first ones.
    pairs: Vec<(u32, u32)>,
    /// Terms, each with a page in which a row has it only beside its body.
    beside_bodies: Vec<(u32, u32)>,
}

/// Where a term stands.
#[derive(Clone, Copy)]
pub(super) struct TermPlace {
    pub(super) row: u32,
    pub(super) page: u32,
    /// The body of a row comes before its other texts.
    pub(super) is_body: bool,
}

#[derive(Clone, Copy, Default)]
struct TermCounts {
    rows: u32,
    /// Its last row plus one.
    row_end: u32,
    /// Its last page in `beside_bodies` plus one.
    page_end: u32,
}

impl Postings {
    /// For a shard of this many rows.
    pub(super) fn new(rows: usize) -> Postings {
        Postings {
            frequent_rows: (rows / FREQUENT_SHARE).max(FREQUENT_ROWS_MIN) as u32,
            terms: IndexSet::default(),
            counts: Vec::new(),
            pairs: Vec::new(),
            beside_bodies: Vec::new(),
        }
    }

    /// Adds a term of a row. Rows arrive in ascending order.
    pub(super) fn add(&mut self, term: &str, place: TermPlace) -> TermNumber {
        let number = self.terms.get_index_of(term).unwrap_or_else(|| {
            self.counts.push(TermCounts::default());
            self.terms.insert_full(term.into()).0
        });
        let number = TermNumber(number as u32);
        self.add_row(number, place);
        number
    }

    /// The same for a term that was added before.
    #[inline]
    pub(super) fn add_row(&mut self, TermNumber(number): TermNumber, place: TermPlace) {
        let (counts, TermPlace { row, page, is_body }) = (&mut self.counts[number as usize], place);
        if std::mem::replace(&mut counts.row_end, row + 1) == row + 1 {
            return;
        }
        counts.rows += 1;
        if counts.rows <= self.frequent_rows {
            self.pairs.push((number, row));
        }
        if !is_body && std::mem::replace(&mut counts.page_end, page + 1) != page + 1 {
            self.beside_bodies.push((number, page));
        }
    }

    /// Whether this row or a later one has a term.
    pub(super) fn has_from(&self, term: &str, row: u32) -> bool {
        self.terms.get_index_of(term).is_some_and(|number| self.counts[number].row_end > row)
    }

    /// The frequent terms, each with its number of rows.
    pub(super) fn frequent(&self) -> impl Iterator<Item = (&str, u32)> {
        let terms = self.terms.iter().zip(&self.counts).map(|(term, it)| (&**term, it.rows));
        terms.filter(|(_, rows)| *rows > self.frequent_rows)
    }

    /// The frequent terms, each with every page in which a row has it only beside its body.
    pub(super) fn frequent_beside_bodies(&self) -> impl Iterator<Item = (&str, u32)> {
        let all = self.beside_bodies.iter().map(|(number, page)| (*number as usize, *page));
        let frequent = all.filter(|(number, _)| self.counts[*number].rows > self.frequent_rows);
        frequent.map(|(number, page)| (&*self.terms[number], page))
    }

    /// Writes the terms as a field of the index.
    pub(super) fn write(
        self,
        serializer: &mut InvertedIndexSerializer,
        field: Field,
    ) -> std::io::Result<()> {
        let mut order: Vec<u32> = (0..self.counts.len() as u32).collect();
        order.sort_unstable_by(|one, other| {
            self.terms[*one as usize].cmp(&self.terms[*other as usize])
        });
        let starts = self.starts();
        let rows = self.rows_by_term(&starts);
        let mut writer = serializer.new_field(field, 0, None)?;
        for number in order.into_iter().map(|number| number as usize) {
            let count = self.counts[number].rows;
            let frequent = count > self.frequent_rows;
            writer.new_term(
                self.terms[number].as_bytes(),
                if frequent { 0 } else { count },
                false,
            )?;
            if !frequent {
                rows[starts[number]..starts[number + 1]]
                    .iter()
                    .for_each(|row| writer.write_doc(*row, 1, &[]));
            }
            writer.close_term()?;
        }
        writer.close()
    }

    /// Where the rows of each term begin when they are sorted by term.
    fn starts(&self) -> Vec<usize> {
        let mut starts = vec![0];
        let mut end = 0;
        for counts in &self.counts {
            end += counts.rows.min(self.frequent_rows) as usize;
            starts.push(end);
        }
        starts
    }

    fn rows_by_term(&self, starts: &[usize]) -> Vec<u32> {
        let mut next = starts.to_vec();
        let mut rows = vec![0; self.pairs.len()];
        for (number, row) in &self.pairs {
            let at = &mut next[*number as usize];
            rows[*at] = *row;
            *at += 1;
        }
        rows
    }
}
