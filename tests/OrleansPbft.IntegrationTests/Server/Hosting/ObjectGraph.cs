using System.Reflection;
using System.Runtime.CompilerServices;

namespace OrleansPbft.Server.Tests;

/// <summary>Measures memory exactly. The size of the heap would also count what other threads allocate.</summary>
internal static class ObjectGraph
{
    /// <summary>Sums the objects that can be reached from the root without passing <paramref name="except"/>.</summary>
    public static long BytesOf(object root, object except)
    {
        var seen = new HashSet<object>([except], ReferenceEqualityComparer.Instance);
        var pending = new Stack<object>([root]);
        var bytes = 0L;
        while (pending.TryPop(out var value))
        {
            if (value is not ValueType)
            {
                if (!seen.Add(value))
                    continue;
                var before = GC.GetAllocatedBytesForCurrentThread();
                GC.KeepAlive(MemberwiseClone(value));
                bytes += GC.GetAllocatedBytesForCurrentThread() - before;
            }

            foreach (var part in PartsOf(value).OfType<object>().Where(static part => !part.GetType().IsPrimitive))
                pending.Push(part);
        }

        return bytes;
    }

    private static IEnumerable<object?> PartsOf(object value) =>
        value is Array items ? items.Cast<object?>() : FieldsOf(value.GetType()).Select(field => field.GetValue(value));

    private static IEnumerable<FieldInfo> FieldsOf(Type? type) =>
        type?.GetFields(
                BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly
            )
            .Concat(FieldsOf(type.BaseType))
        ?? [];

    [UnsafeAccessor(UnsafeAccessorKind.Method)]
    private static extern object MemberwiseClone(object value);
}
