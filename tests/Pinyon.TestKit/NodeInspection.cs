using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.TestKit;

/// <summary>Short names for the parts of a node's state that many tests check.</summary>
internal static class NodeInspection
{
    extension(PinyonNode node)
    {
        public ClusterView View => node.Views.Current;

        public LocalGroup GetLocalGroup(string name) => node.LocalGroups.Find(name).ShouldNotBeNull();

        /// <summary>Returns the first message of the node's health that has a given code, or null.</summary>
        public string? FindProblem(string code) =>
            node.Api.Health.FindProblems().FirstOrDefault(problem => problem.Code == code)?.Message;
    }
}
