using System.Reflection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds grain classes that cannot work. The build calls it by its name.</summary>
internal static class GrainClassCheck
{
    public static IReadOnlyList<(Type Type, string Problem)> FindProblems(Assembly assembly) =>
        [
            .. assembly
                .GetTypes()
                .Where(static type =>
                    type is { IsClass: true, IsAbstract: false }
                    && type.Namespace?.StartsWith("OrleansCodeGen", StringComparison.Ordinal) != true
                    && type.IsAssignableTo(typeof(IReplicatedGrain))
                    && !type.IsAssignableTo(typeof(ReplicatedGrain))
                )
                .Select(static type => (type, $"{type.Name} must derive from {nameof(ReplicatedGrain)}.")),
        ];
}
