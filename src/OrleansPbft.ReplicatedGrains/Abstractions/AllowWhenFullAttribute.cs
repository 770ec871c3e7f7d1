namespace OrleansPbft;

/// <summary>
/// Marks a grain method that frees space, so that it can be called while the state has reached its quota
/// (<see cref="ProtocolOptions.MaxStateMiB"/>). Other writing calls and reminders are then refused before they begin.
/// </summary>
/// <remarks>
/// While the state is full, a call of this method is undone if it makes the state larger. So do not mark a method that
/// must take effect whatever its result is, such as a bet or a check of a PIN. The attribute works in the interface and
/// in the class, and also on <c>ReceiveReminder</c>. Only the outermost call of a transaction needs it.
/// </remarks>
/// <example>
/// <code>
/// [AllowWhenFull]
/// Task DeleteOlderThan(DateOnly day);
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Method)]
public sealed class AllowWhenFullAttribute : Attribute;
