namespace OrleansPbft;

/// <summary>
/// Marks a static method of a journaled grain's class that converts an event of an old class to a newer class, whenever
/// the event is read or raised. Stored events do not change. The result is converted again if its class has such a
/// method too.
/// </summary>
/// <remarks>
/// The method has one parameter, whose type is exactly the old class. Its result must depend only on that event. The
/// build and the silo refuse two methods for one class, and methods that could form a cycle.
/// </remarks>
/// <example>
/// <code>
/// [Upcast]
/// private static Booked Convert(Posted old) =&gt; new((long)(old.Amount * 100));
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Method, Inherited = false)]
public sealed class UpcastAttribute : Attribute;
