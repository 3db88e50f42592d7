//! Refuses a statement that is too deep for DataFusion, which walks expressions and plans
//! recursively. The parser limits only parentheses: it reads `a + b + c`, unions and joins in a
//! loop, and each of their parts is one level deeper.

use datafusion::sql::sqlparser::ast::{BinaryOperator, Expr, Query, SetExpr};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, Tokenizer};

use crate::error::{SqlError, nested_too_deeply, refused};
use crate::limits::{
    SQL_BRACKETS_MAX, SQL_CHAIN_MAX, SQL_DEPTH_MAX, SQL_OPERATORS_DEPTH_MAX, SQL_RELATIONS_MAX,
};
use crate::walk::{Part, take, walk};

/// Each pair of brackets in `int[][]` is a level of a type, which no walk of a statement visits.
pub(crate) fn check_brackets(text: &str) -> Result<(), SqlError> {
    // The parser reports a text that is no SQL.
    let mut tokens = Tokenizer::new(&GenericDialect, text).tokenize().unwrap_or_default();
    tokens.retain(|token| !matches!(token, Token::Whitespace(_)));
    let repeated = tokens.windows(2).filter(|pair| *pair == [Token::RBracket, Token::LBracket]);
    if repeated.count() > SQL_BRACKETS_MAX {
        return Err(refused(format!(
            "the statement has more than {SQL_BRACKETS_MAX} brackets after brackets: split it up"
        )));
    }
    Ok(())
}

/// Also balances long chains of AND and OR, which then are not deep.
pub(crate) fn check(query: &mut Query) -> Result<(), SqlError> {
    let (mut depth, mut deepest, mut relations) = (0, 0, 0);
    walk(query, &mut |part| match part {
        Part::ExpressionStart(expression) => {
            balance(expression);
            depth += levels_of(expression);
            deepest = deepest.max(depth);
        }
        Part::Expression(expression) => depth -= levels_of(expression),
        Part::Query(query) => relations += operands(&query.body) + query.pipe_operators.len(),
        Part::Table => relations += 1,
        Part::Statement | Part::Select(_) | Part::End => {}
    });
    if deepest > SQL_OPERATORS_DEPTH_MAX {
        return Err(refused(format!(
            "an expression has more than {SQL_OPERATORS_DEPTH_MAX} operators in a row: split it up"
        )));
    }
    if relations > SQL_RELATIONS_MAX {
        return Err(refused(format!(
            "the statement has more than {SQL_RELATIONS_MAX} tables and SELECTs: split it up"
        )));
    }
    Ok(())
}

/// Each arrow has become a call, and the time of planning grows with the cube of their depth.
pub(crate) fn check_calls(query: &mut Query) -> Result<(), SqlError> {
    let (mut depth, mut deepest) = (0, 0);
    walk(query, &mut |part| match part {
        Part::ExpressionStart(Expr::Function(_)) => {
            depth += 1;
            deepest = deepest.max(depth);
        }
        Part::Expression(Expr::Function(_)) => depth -= 1,
        _ => {}
    });
    if deepest > SQL_DEPTH_MAX { Err(nested_too_deeply()) } else { Ok(()) }
}

fn balance(chain: &mut Expr) {
    let Expr::BinaryOp { op: link @ (BinaryOperator::And | BinaryOperator::Or), .. } = chain else {
        return;
    };
    let link = link.clone();
    let links = std::iter::successors(Some(&*chain), |part| match part {
        Expr::BinaryOp { left, op, .. } if *op == link => Some(left.as_ref()),
        _ => None,
    });
    if links.count() <= SQL_CHAIN_MAX {
        return;
    }
    let (mut operands, mut rest) = (Vec::new(), take(chain));
    while let Expr::BinaryOp { left, op, right } = &mut rest
        && *op == link
    {
        operands.push(take(right));
        rest = take(left);
    }
    operands.push(rest);
    operands.reverse();
    *chain = joined(&mut operands, &link);
}

fn joined(operands: &mut [Expr], link: &BinaryOperator) -> Expr {
    if let [only] = operands {
        return take(only);
    }
    let (left, right) = operands.split_at_mut(operands.len() / 2);
    let [left, right] = [left, right].map(|half| Box::new(joined(half, link)));
    Expr::BinaryOp { left, op: link.clone(), right }
}

fn levels_of(expression: &Expr) -> usize {
    match expression {
        Expr::CompoundFieldAccess { access_chain, .. } => access_chain.len(),
        _ => 1,
    }
}

/// The number of SELECTs and lists of values that UNION and similar operators join.
fn operands(body: &SetExpr) -> usize {
    match body {
        SetExpr::SetOperation { left, right, .. } => operands(left) + operands(right),
        _ => 1,
    }
}
