//! Gives each parameter of a statement its type. PostgreSQL then needs no prepared statement to
//! infer it, which a pooler in transaction mode could not keep.

use tokio_postgres::types::{ToSql, Type};

/// A Rust type that stands for one type of PostgreSQL.
pub(crate) trait SqlType {
    const TYPE: Type;
}

/// The value of a parameter.
pub(crate) trait Parameter: Sync {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type);
}

impl<T: SqlType + ToSql + Sync> Parameter for T {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type) {
        (self, T::TYPE)
    }
}

impl<T: SqlType + ?Sized> SqlType for &T {
    const TYPE: Type = T::TYPE;
}

impl<T: SqlType> SqlType for Option<T> {
    const TYPE: Type = T::TYPE;
}

macro_rules! sql_types {
    ($($name:ident: $($rust:ty),+;)+) => {
        $($(impl SqlType for $rust {
            const TYPE: Type = Type::$name;
        })+)+
    };
}

sql_types! {
    BOOL: bool;
    INT4: i32;
    INT8: i64;
    FLOAT8: f64;
    TEXT: str, String;
    BYTEA: [u8], Vec<u8>;
    INT8_ARRAY: [i64], Vec<i64>;
    TEXT_ARRAY: [String], [&str], Vec<String>, Vec<&str>;
    BYTEA_ARRAY: Vec<Vec<u8>>, Vec<&[u8]>;
}
