//! Finds the cycles of a directed graph, in time that is linear in its size.

/// The strongly connected components of a graph. Two nodes are in the same one if each can be reached from the other.
pub(super) struct Components {
    /// For each node, the node that stands for its component.
    roots: Vec<usize>,
    /// For each such node, the number of nodes in its component.
    sizes: Vec<usize>,
}

impl Components {
    /// `edges` lists the successors of each node. This is Kosaraju's algorithm, without recursion.
    pub(super) fn of(edges: &[Vec<usize>]) -> Self {
        let mut predecessors = vec![Vec::new(); edges.len()];
        for (node, successors) in edges.iter().enumerate() {
            successors.iter().for_each(|successor| predecessors[*successor].push(node));
        }
        let (mut roots, mut sizes) = (vec![None; edges.len()], vec![0; edges.len()]);
        for root in postorder(edges).into_iter().rev() {
            let mut pending = vec![root];
            while let Some(node) = pending.pop() {
                if roots[node].is_none() {
                    roots[node] = Some(root);
                    sizes[root] += 1;
                    pending.extend(&predecessors[node]);
                }
            }
        }
        Self { roots: roots.into_iter().flatten().collect(), sizes }
    }

    pub(super) fn are_joined(&self, one: usize, other: usize) -> bool {
        self.roots[one] == self.roots[other]
    }

    /// The number of nodes in the component of `node`.
    pub(super) fn size(&self, node: usize) -> usize {
        self.sizes[self.roots[node]]
    }
}

/// All nodes, in the order in which a depth-first search leaves them.
fn postorder(edges: &[Vec<usize>]) -> Vec<usize> {
    let (mut is_visited, mut order) = (vec![false; edges.len()], Vec::new());
    for start in 0..edges.len() {
        if std::mem::replace(&mut is_visited[start], true) {
            continue;
        }
        let mut path = vec![(start, edges[start].iter())];
        while let Some((node, successors)) = path.last_mut() {
            if let Some(&next) = successors.find(|next| !is_visited[**next]) {
                is_visited[next] = true;
                path.push((next, edges[next].iter()));
            } else {
                order.push(*node);
                path.pop();
            }
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::cycle_through;

    #[test]
    fn every_graph_of_four_nodes_has_the_cycles_that_a_search_finds() {
        for bits in 0..1_u32 << 16 {
            let successors = |node: usize| Vec::from_iter((0..4).filter(|next| (bits >> (4 * node + next)) & 1 == 1));
            let edges = Vec::from_iter((0..4).map(successors));
            let components = Components::of(&edges);
            for (node, successors) in edges.iter().enumerate() {
                let is_in_cycle = successors.iter().any(|next| components.are_joined(node, *next));
                assert_eq!(is_in_cycle, cycle_through(&node, |node| edges[*node].clone()).is_some(), "{edges:?}");
            }
        }
    }
}
